/* page.c - the status page at /. It holds no data: its script asks /statusz. page.cmake makes the
 * bytes from page.html, page.css and page.js. */
#include "broker/monitor/monitor.h"

extern const unsigned char page_html[];
extern const size_t page_html_bytes;

int page_answer(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    (void)m;
    (void)q;
    writer_put(j->w, page_html, page_html_bytes);
    return 200;
}
