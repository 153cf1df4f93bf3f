/* sys.h - the system account's services: $SYS.REQ.SERVER.PING[.X], $SYS.REQ.SERVER.<id>.X from the
 * functions of the monitoring endpoints, $SYS.REQ.USER.INFO for every account; and events about
 * clients. Thread: loop. Source: protocol reference, section 4. */
#pragma once

#include "broker/monitor/monitor.h"

struct sys;

struct sys *sys_new(struct monitor *m);
void sys_free(struct sys *s);
/* Serves USER.INFO in the accounts that a reload has added. */
void sys_accounts(struct sys *s);
/* Publishes the event for a client that has logged in, is disconnecting, or was denied. */
void sys_client_event(struct sys *s, const struct conn *c, bool connected);
/* Writes the member "server" of events and replies. */
void sys_server(struct sys *s, struct json_out *j);
/* Describes the sender of a request to another account: its account, or with `share` the client. */
void sys_request_info(struct sys *s, const struct conn *c, bool share, struct writer *w);
