/* lookup_uv.c - see lookup_uv.h. */
#include "cluster/net/lookup_uv.h"

#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "store/base/check.h"

/* Look-ups of one name share a question that is no older. This bounds the threads of a silent name,
 * and a name server that has returned is asked soon. */
#define SHARED_NS NS_PER_S

/* The loop and the question's thread each hold a reference. */
struct question {
    struct list_node node;
    struct list lookups;
    uv_async_t answered;
    uint64_t asked_ns;
    struct net_addresses addresses; /* The thread's, until it has signalled `answered`. */
    unsigned refs;                  /* Under `mutex`, like `closed`. */
    bool closed;                    /* `answered` must not be signalled any more. */
    char host[];
};

struct net_lookup {
    struct list_node node;
    net_lookup_cb found;
    void *ctx;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static void release(struct question *q, bool signals)
{
    pthread_mutex_lock(&mutex);
    if (signals && !q->closed) (void)uv_async_send(&q->answered);
    bool last = --q->refs == 0;
    pthread_mutex_unlock(&mutex);
    if (last) free(q);
}

static void *resolve(void *question)
{
    static const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct question *q = question;
    struct net_addresses *all = &q->addresses;
    struct addrinfo *list = NULL;
    if (getaddrinfo(q->host, NULL, &hints, &list) != 0) list = NULL;
    for (const struct addrinfo *a = list; a != NULL && all->count < NET_ADDRESSES_MAX;
         a = a->ai_next) {
        int rc = getnameinfo(a->ai_addr, a->ai_addrlen, all->texts[all->count], NET_ADDRESS_BYTES,
                             NULL, 0, NI_NUMERICHOST);
        if (rc == 0) all->count++;
    }
    if (list != NULL) freeaddrinfo(list);
    release(q, true);
    return NULL;
}

static void on_closed(uv_handle_t *handle)
{
    release(handle->data, false);
}

static void close_question(struct question *q)
{
    pthread_mutex_lock(&mutex);
    q->closed = true;
    pthread_mutex_unlock(&mutex);
    list_remove(&q->node);
    uv_close((uv_handle_t *)&q->answered, on_closed);
}

static void on_answered(uv_async_t *async)
{
    struct question *q = async->data;
    close_question(q);
    LIST_DRAIN (struct net_lookup, l, &q->lookups, node) {
        l->found(l->ctx, &q->addresses);
        free(l);
    }
}

/* The thread takes no signals. */
static bool start_thread(struct question *q)
{
    pthread_t thread;
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    int rc = pthread_create(&thread, NULL, resolve, q);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return rc == 0 && pthread_detach(thread) == 0;
}

/* Returns NULL if no thread can start. */
static struct question *question_for(struct lookups_uv *all, const char *host)
{
    uint64_t now_ns = uv_hrtime();
    LIST_FOREACH (struct question, asked, &all->questions, node) {
        if (now_ns - asked->asked_ns < SHARED_NS && strcmp(asked->host, host) == 0) return asked;
    }
    size_t host_bytes = strlen(host) + 1;
    struct question *q = check_alloc(sizeof *q + host_bytes);
    memcpy(q->host, host, host_bytes);
    list_init(&q->lookups);
    q->asked_ns = now_ns;
    q->refs = 2;
    if (uv_async_init(all->loop, &q->answered, on_answered) != 0) {
        free(q);
        return NULL;
    }
    q->answered.data = q;
    list_push_back(&all->questions, &q->node);
    if (start_thread(q)) return q;
    q->refs = 1;
    close_question(q);
    return NULL;
}

struct net_lookup *
lookup_uv_start(struct lookups_uv *all, const char *host, net_lookup_cb found, void *ctx)
{
    struct question *q = question_for(all, host);
    if (q == NULL) return NULL;
    struct net_lookup *l = check_alloc(sizeof *l);
    *l = (struct net_lookup){.found = found, .ctx = ctx};
    list_push_back(&q->lookups, &l->node);
    return l;
}

void lookup_uv_cancel(struct net_lookup *l)
{
    list_remove(&l->node);
    free(l);
}

void lookup_uv_init(struct lookups_uv *all, struct uv_loop_s *loop)
{
    all->loop = loop;
    list_init(&all->questions);
}

void lookup_uv_close(struct lookups_uv *all)
{
    LIST_DRAIN (struct question, q, &all->questions, node) {
        LIST_DRAIN (struct net_lookup, l, &q->lookups, node)
            continue;
        close_question(q);
    }
}
