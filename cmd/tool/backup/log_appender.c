/* log_appender.c - see log_appender.h. */
#include "cmd/tool/backup/log_appender.h"

#define PAGE_BYTES 4096 /* The alignment that ENV_DIRECT demands. */

int log_appender_open(struct log_appender *a, struct env *env, const char *path)
{
    log_appender_close(a);
    a->env = env;
    (void)env->ops->unlink(env, path);
    int rc = env->ops->file_open(env, path, ENV_WRITE | ENV_CREATE, &a->file);
    return rc == 0 ? env->ops->file_open(env, path, ENV_WRITE | ENV_DIRECT, &a->direct) : rc;
}

static int write_part(struct log_appender *a, struct env_file *to, const uint8_t **at, size_t bytes)
{
    int rc = a->env->ops->file_write(to, a->bytes, *at, bytes);
    a->bytes += bytes;
    *at += bytes;
    return rc;
}

int log_appender_write(struct log_appender *a)
{
    size_t bytes = a->buffer.bytes - a->padding;
    if (bytes == 0) return 0;
    const uint8_t *at = a->buffer.base + a->padding;
    size_t head = (PAGE_BYTES - a->bytes % PAGE_BYTES) % PAGE_BYTES;
    /* A buffer that has grown since the last write may have lost its alignment. */
    if (head > bytes || ((uintptr_t)at + head) % PAGE_BYTES != 0) head = bytes;
    size_t tail = (bytes - head) % PAGE_BYTES;
    int rc = write_part(a, a->file, &at, head);
    if (rc == 0) rc = write_part(a, a->direct, &at, bytes - head - tail);
    if (rc == 0) rc = write_part(a, a->file, &at, tail);
    a->buffer.bytes = 0;
    a->padding = (a->bytes - (uintptr_t)a->buffer.base) % PAGE_BYTES;
    (void)writer_room(&a->buffer, a->padding);
    return rc;
}

int log_appender_sync(struct log_appender *a)
{
    int rc = log_appender_write(a);
    if (rc != 0 || a->synced_bytes == a->bytes) return rc;
    a->synced_bytes = a->bytes;
    return a->env->ops->file_sync(a->file);
}

void log_appender_close(struct log_appender *a)
{
    if (a->env != NULL) {
        a->env->ops->file_close(a->file);
        a->env->ops->file_close(a->direct);
    }
    writer_free(&a->buffer);
    *a = (struct log_appender){0};
}
