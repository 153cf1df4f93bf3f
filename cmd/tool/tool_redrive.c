/* tool_redrive.c - `gannet redrive`: sends dead letters back to the streams that they came from.
 *
 * The tool reads the letters that the stream had at the start, and asks the server to move each
 * chosen one. A move stores and deletes in one command, so a run that breaks off may be repeated,
 * and two runs at a time send no letter twice. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cmd/tool/command_line.h"
#include "cmd/tool/js_answer.h"
#include "cmd/tool/tool_client.h"
#include "cmd/tool/tools.h"
#include "store/base/codec/header.h"
#include "store/base/err.h"
#include "store/base/subject_match.h"
#include "store/state/config/fields.h"
#include "store/state/config/js_errors.h"
#include "store/state/stream/dead_letters.h"

static const char usage[] =
    "usage: gannet redrive STREAM CHOICE... [--dry-run]\n"
    "Moves dead letters from STREAM back to the streams that they came from. Log in as a user of\n"
    "the stream's account. A letter must fit every choice:\n";

enum choice { BY_ORIGIN, BY_CONSUMER, BY_REASON, BY_SUBJECT, BY_SEQ, CHOICES };
static const char *const choice_headers[CHOICES] = {
    [BY_ORIGIN] = "Gannet-Dead-Stream",
    [BY_CONSUMER] = "Gannet-Dead-Consumer",
    [BY_REASON] = "Gannet-Dead-Reason",
    [BY_SUBJECT] = "Gannet-Dead-Subject",
};

struct job {
    struct tool_login login;
    struct tool_client client;
    struct arena arena; /* Holds the answers about one letter. */
    const char *stream;
    const char *choices[CHOICES]; /* NULL where none was given. */
    uint64_t first, last;
    bool all, dry_run;
    uint64_t letters, sent, refused; /* `letters` also counts those that were not chosen. */
};

/* Asks about the stream. `key` names a subject to add to the request, or is NULL. */
static int ask(struct job *j,
               const char *verb,
               uint64_t seq,
               const char *key,
               struct text subject,
               struct js_answer *out)
{
    struct json_out json;
    json_out_begin(&json);
    if (key != NULL) json_out_u64(&json, "seq", seq);
    if (key != NULL) json_out_text(&json, key, subject);
    *out = (struct js_answer){0};
    const char *to = arena_print(&j->arena, "$JS.API.STREAM.%s.%s", verb, j->stream);
    int rc = tool_client_ask(&j->client, &j->arena, to, json_out_end(&json), &js_answer_table, out);
    json_out_free(&json);
    return rc;
}

static const char *reason_of(const struct js_answer *answer)
{
    const struct js_answer_error *e = answer->error;
    return e != NULL && e->description.at != NULL ? e->description.at : "unexpected answer";
}

static bool is_gone(const struct js_answer *answer)
{
    return answer->error != NULL && answer->error->err_code == JS_NO_MESSAGE_FOUND;
}

static int fail(struct job *j, const struct js_answer *answer)
{
    (void)snprintf(j->client.error, sizeof j->client.error, "%.255s: %.500s", j->stream,
                   reason_of(answer));
    return E_DENIED;
}

static bool chosen(const struct job *j, struct text header)
{
    for (enum choice i = 0; i < BY_SEQ; i++) {
        struct text value = header_find(header, choice_headers[i]);
        if (value.bytes == 0) return false; /* The message is no dead letter. */
        if (j->choices[i] == NULL) continue;
        struct text wanted = text_of(j->choices[i]);
        if (i == BY_SUBJECT ? !subject_match(wanted, value) : !text_equal(wanted, value))
            return false;
    }
    return true;
}

static int send_back(struct job *j, const struct store_msg *letter)
{
    struct text subject = header_find(letter->header, choice_headers[BY_SUBJECT]);
    struct js_answer answer = {0};
    if (j->dry_run) {
        printf("%" PRIu64 " %.*s\n", letter->seq, (int)subject.bytes, subject.at);
    } else {
        int rc = ask(j, "MSG.REDRIVE", letter->seq, "subject", subject, &answer);
        if (rc != 0 || is_gone(&answer)) return rc;
    }
    if (answer.error == NULL) {
        j->sent++;
        return 0;
    }
    j->refused++;
    (void)fprintf(stderr, "gannet redrive: letter %" PRIu64 " stays: %s\n", letter->seq,
                  reason_of(&answer));
    return 0;
}

/* This is no failure, or any publisher could make every later run fail. */
static int pass_over(const struct store_msg *message)
{
    (void)fprintf(stderr,
                  "gannet redrive: message %" PRIu64
                  " stays: a client published it, so it is no dead letter\n",
                  message->seq);
    return 0;
}

static int redrive(struct job *j)
{
    struct js_answer answer;
    int rc = ask(j, "INFO", 0, NULL, TEXT(""), &answer);
    if (rc != 0 || answer.state == NULL) return rc != 0 ? rc : fail(j, &answer);
    if (j->last > answer.state->last_seq) j->last = answer.state->last_seq;
    for (uint64_t seq = j->first; rc == 0 && seq <= j->last;) {
        arena_free(&j->arena);
        rc = ask(j, "MSG.GET", seq, "next_by_subj", TEXT(">"), &answer);
        if (rc != 0 || is_gone(&answer)) return rc;
        const struct store_msg *letter = answer.message;
        if (letter == NULL || letter->seq < seq) return fail(j, &answer);
        bool published = header_line(letter->header, DEAD_LETTERS_PUBLISHED).bytes != 0;
        j->letters += header_find(letter->header, choice_headers[BY_ORIGIN]).bytes != 0;
        if (letter->seq <= j->last && chosen(j, letter->header))
            rc = published ? pass_over(letter) : send_back(j, letter);
        seq = letter->seq + 1;
    }
    return rc;
}

static bool parse_range(struct job *j, const char *range)
{
    const char *dash = strchr(range, '-');
    struct text first = {range, dash == NULL ? strlen(range) : (size_t)(dash - range)};
    return text_to_u64(first, &j->first) &&
           text_to_u64(dash == NULL ? first : text_of(dash + 1), &j->last) && j->first != 0 &&
           j->first <= j->last;
}

/* Returns NULL, or what is wrong with the command line. */
static const char *check_choices(struct job *j)
{
    bool any = false;
    for (enum choice i = 0; i < CHOICES; i++) {
        any |= j->choices[i] != NULL;
    }
    const char *reason = j->choices[BY_REASON];
    if (j->stream == NULL || !fields_name_valid(text_of(j->stream))) return "name a stream";
    if (!any && !j->all) return "choose the letters, or give --all";
    if (j->choices[BY_SEQ] != NULL && !parse_range(j, j->choices[BY_SEQ]))
        return "--seq takes a sequence, or a range such as 5-9";
    if (j->choices[BY_SUBJECT] != NULL && !fields_subject_valid(text_of(j->choices[BY_SUBJECT])))
        return "--subject takes a subject, which may have wildcards";
    if (reason != NULL && strcmp(reason, "max_deliver") != 0 && strcmp(reason, "terminated") != 0)
        return "--reason takes max_deliver or terminated";
    return NULL;
}

static void explain_nothing(const struct job *j)
{
    if (j->letters != 0 || j->choices[BY_SEQ] != NULL)
        (void)fprintf(stderr,
                      "gannet redrive: no letter in %s fits every choice. --all --dry-run "
                      "lists them with the original subjects, which --subject matches.\n",
                      j->stream);
    else
        (void)fprintf(stderr,
                      "gannet redrive: %s holds no dead letters. Name the stream that "
                      "stores the consumer's gannet.dead_letter subject.\n",
                      j->stream);
}

static bool read_words(struct job *j, int argc, char **argv)
{
    const char **by = j->choices;
    /* clang-format off */
    const struct command_line_option options[] = {
        {"STREAM", .text = &j->stream, .once = true},
        {"--all", NULL, "every dead letter", .on = &j->all},
        {"--seq", "N[-M]", "its sequence in STREAM", .text = &by[BY_SEQ], .once = true},
        {"--subject", "FILTER", "its original subject", .text = &by[BY_SUBJECT], .once = true},
        {"--origin", "NAME", "the stream that it came from", .text = &by[BY_ORIGIN], .once = true},
        {"--consumer", "NAME", "the consumer that gave it up", .text = &by[BY_CONSUMER], .once = true},
        {"--reason", "WORD", "max_deliver or terminated", .text = &by[BY_REASON], .once = true},
        {"--dry-run", NULL, "only lists the letters", .on = &j->dry_run},
        {"--", .login = &j->login},
    };
    /* clang-format on */
    const struct command_line line = {j->login.name, usage, options, ARRAY_COUNT(options),
                                      "DEAD --origin main-queue --dry-run -s nats://node1:4222"};
    if (!command_line_read(&line, argc, argv)) return false;
    const char *wrong = check_choices(j);
    if (wrong != NULL) return command_line_refuse(&line, wrong);
    if (!tool_options_finish(&j->login, true)) return false;
    return j->login.url != NULL || command_line_refuse(&line, "give --server");
}

int tool_redrive(int argc, char **argv)
{
    struct job j = {.login.name = "gannet redrive", .first = 1, .last = UINT64_MAX};
    if (!read_words(&j, argc, argv)) return EXIT_USAGE;
    int rc = tool_client_login(&j.client, &j.login);
    if (rc == 0) rc = redrive(&j);
    if (rc != 0) (void)fprintf(stderr, "gannet redrive: %s\n", j.client.error);
    if (rc == 0 || j.sent != 0)
        printf("%" PRIu64 " dead letters %s sent back.\n", j.sent, j.dry_run ? "would be" : "were");
    if (rc == 0 && j.sent == 0 && j.refused == 0) explain_nothing(&j);
    tool_client_close(&j.client);
    arena_free(&j.arena);
    return rc == 0 && j.refused == 0 ? 0 : EXIT_USAGE;
}
