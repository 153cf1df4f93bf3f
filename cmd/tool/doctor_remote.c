/* doctor_remote.c - see doctor_remote.h. */
#include "cmd/tool/doctor_remote.h"

#include <stdio.h>
#include <stdlib.h>

#include "cmd/common/dial.h"
#include "cmd/common/variable.h"
#include "cmd/tool/tool_client.h"
#include "store/base/err.h"

#define BAD_ADDRESS (-2)
#define REFUSAL_BYTES_MAX 200

static bool fail(const struct doctor_question *q, const char *what, const char *detail)
{
    (void)fprintf(stderr, "%s: %s%s\n", q->login->name, what, detail);
    return false;
}

static bool ask_system_account(const struct doctor_question *q, struct writer *answer)
{
    static struct tool_client client;
    struct text reply = {0};
    int rc = tool_client_login(&client, q->login);
    bool connected = rc == 0;
    if (connected) {
        rc = tool_client_request(&client, q->subject, text_of(q->body), &reply);
    }
    if (rc == 0) {
        writer_put(answer, reply.at, reply.bytes);
    } else {
        const char *why = connected && rc == E_NOTFOUND ? "no server answers" : client.error;
        (void)fail(q, why, connected ? ". Is the user in the system account?" : "");
    }
    tool_client_close(&client);
    return rc == 0;
}

/* ---- HTTP ---- */

/* Returns the status as dial_http does. The address is HOST:PORT[/BASE]. */
static int get_status(const struct doctor_question *q, const char *address, struct writer *answer)
{
    const struct url u = url_split(text_of(address));
    if (u.scheme.at != NULL || strpbrk(address, " \r\n?#@") != NULL) return BAD_ADDRESS;
    if (u.host.bytes > 255 || u.port.bytes == 0 || u.port.bytes > 7 || u.path.bytes > 256)
        return BAD_ADDRESS;
    if (strspn(u.port.at, "0123456789") < u.port.bytes) return -1; /* No name of a service. */
    return dial_http(&u, q->path, variable_value("NATS_DEBUG_TOKEN"), answer);
}

/* Prints why a node has refused the question. Returns false unless the body is one plain line. */
static bool print_refusal(const struct doctor_question *q, const char *address, struct text body)
{
    body = text_trim(body, "\r\n");
    if (body.bytes == 0 || body.bytes > REFUSAL_BYTES_MAX) return false;
    for (size_t i = 0; i < body.bytes; i++) {
        if (body.at[i] < ' ' || body.at[i] > '~') return false;
    }
    (void)fprintf(stderr, "%s: %s: %.*s\n", q->login->name, address, (int)body.bytes, body.at);
    return true;
}

static bool
answered(const struct doctor_question *q, const char *address, int status, struct writer *answer)
{
    if (status == 200) return true;
    if (status == 400 && print_refusal(q, address, writer_all(answer))) return false;
    if (status == BAD_ADDRESS) return fail(q, "the URL is not http://HOST:PORT[/BASE]", "");
    if (status < 0) return fail(q, "cannot connect to ", address);
    if (status == 401) return fail(q, "set NATS_DEBUG_TOKEN to the token of ", address);
    if (status == 404)
        return fail(q, "no such endpoint (an older version, or not Gannet) at ", address);
    return fail(q, "no usable HTTP answer (is it a monitoring or debug port?) from ", address);
}

static bool ask_usual_ports(const struct doctor_question *q, struct writer *answer)
{
    static const char *const addresses[] = {"127.0.0.1:8222", "127.0.0.1:9234"};
    for (size_t i = 0; i < ARRAY_COUNT(addresses); i++) {
        int status = get_status(q, addresses[i], answer);
        if (status >= 0) return answered(q, addresses[i], status, answer);
    }
    if (!tool_options_finish(q->login, true)) return false;
    if (q->login->url != NULL) return ask_system_account(q, answer);
    return fail(q, "no node answers on ports 8222 and 9234 of this machine. ",
                "Give a URL; see --help");
}

/* Asks the first port of the list that answers. */
static bool ask_http_list(const struct doctor_question *q, struct text list, struct writer *answer)
{
    bool done = false;
    while (!done && list.bytes != 0) {
        char *url = text_dup(text_trim(text_cut(&list, ','), " "));
        const char *address =
            url + (text_starts(text_of(url), TEXT("http://")) ? strlen("http://") : 0);
        answer->bytes = 0;
        done = answered(q, address, get_status(q, address, answer), answer);
        free(url);
    }
    return done;
}

bool doctor_remote_ask(const struct doctor_question *q, struct writer *answer)
{
    static struct arena texts;
    const char *debug_address = variable_without_comment(&texts, variable_value("NATS_DEBUG_ADDR"));
    struct text url = text_of(q->login->url);
    if (q->login->url == NULL && q->login->context == NULL) {
        if (debug_address == NULL) return ask_usual_ports(q, answer);
        return answered(q, debug_address, get_status(q, debug_address, answer), answer);
    }
    if (text_starts(url, TEXT("http://"))) return ask_http_list(q, url, answer);
    if (text_starts(url, TEXT("https://"))) {
        return fail(q, "https is not supported: use the http port or the system account", "");
    }
    if (!tool_options_finish(q->login, true)) return false;
    if (q->login->url == NULL) return fail(q, "the context has no URL", "");
    return ask_system_account(q, answer);
}
