/* doctor_remote.c - see doctor_remote.h. */
#include "cmd/tool/doctor_remote.h"

#include <stdio.h>
#include <stdlib.h>

#include "cmd/common/dial.h"
#include "cmd/common/variable.h"
#include "cmd/tool/tool_client.h"

#define BAD_ADDRESS (-2)

static bool fail(const char *what, const char *detail)
{
    (void)fprintf(stderr, "gannet doctor: %s%s\n", what, detail);
    return false;
}

static bool ask_system_account(const struct tool_login *login, struct writer *answer)
{
    static struct tool_client client;
    struct text reply = {0};
    int rc = tool_client_login(&client, login);
    bool connected = rc == 0;
    if (connected) {
        rc = tool_client_request(&client, "$SYS.REQ.SERVER.PING.STATUSZ", TEXT(""), &reply);
    }
    if (rc == 0) {
        writer_put(answer, reply.at, reply.bytes);
    } else {
        (void)fail(client.error, connected ? ". Is the user in the system account?" : "");
    }
    tool_client_close(&client);
    return rc == 0;
}

/* ---- HTTP ---- */

/* Returns the status as dial_http does. The address is HOST:PORT[/BASE]. */
static int get_status(const char *address, struct writer *answer)
{
    const struct url u = url_split(text_of(address));
    if (u.scheme.at != NULL || strpbrk(address, " \r\n?#@") != NULL) return BAD_ADDRESS;
    if (u.host.bytes > 255 || u.port.bytes == 0 || u.port.bytes > 7 || u.path.bytes > 256)
        return BAD_ADDRESS;
    if (strspn(u.port.at, "0123456789") < u.port.bytes) return -1; /* No name of a service. */
    return dial_http(&u, "/statusz", variable_value("NATS_DEBUG_TOKEN"), answer);
}

static bool answered(const char *address, int status)
{
    if (status == 200) return true;
    if (status == BAD_ADDRESS) return fail("the URL is not http://HOST:PORT[/BASE]", "");
    if (status < 0) return fail("cannot connect to ", address);
    if (status == 401) return fail("set NATS_DEBUG_TOKEN to the token of ", address);
    if (status == 404) return fail("no /statusz (an older version, or not Gannet) at ", address);
    return fail("no usable HTTP answer (is it a monitoring or debug port?) from ", address);
}

static bool ask_usual_ports(struct tool_login *login, struct writer *answer)
{
    static const char *const addresses[] = {"127.0.0.1:8222", "127.0.0.1:9234"};
    for (size_t i = 0; i < ARRAY_COUNT(addresses); i++) {
        int status = get_status(addresses[i], answer);
        if (status >= 0) return answered(addresses[i], status);
    }
    if (!tool_options_finish(login, true)) return false;
    if (login->url != NULL) return ask_system_account(login, answer);
    return fail("no node answers on ports 8222 and 9234 of this machine. ",
                "Give a URL, or --store DIR for a stopped node");
}

/* Asks the first port of the list that answers. */
static bool ask_http_list(struct text list, struct writer *answer)
{
    bool done = false;
    while (!done && list.bytes != 0) {
        char *url = text_dup(text_trim(text_cut(&list, ','), " "));
        const char *address =
            url + (text_starts(text_of(url), TEXT("http://")) ? strlen("http://") : 0);
        answer->bytes = 0;
        done = answered(address, get_status(address, answer));
        free(url);
    }
    return done;
}

bool doctor_remote_ask(struct tool_login *login, struct writer *answer)
{
    static struct arena texts;
    const char *debug_address = variable_without_comment(&texts, variable_value("NATS_DEBUG_ADDR"));
    struct text url = text_of(login->url);
    if (login->url == NULL && login->context == NULL) {
        if (debug_address == NULL) return ask_usual_ports(login, answer);
        return answered(debug_address, get_status(debug_address, answer));
    }
    if (text_starts(url, TEXT("http://"))) return ask_http_list(url, answer);
    if (text_starts(url, TEXT("https://"))) {
        return fail("https is not supported: use the http port or the system account", "");
    }
    if (!tool_options_finish(login, true)) return false;
    if (login->url == NULL) return fail("the context has no URL", "");
    return ask_system_account(login, answer);
}
