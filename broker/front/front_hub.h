/* front_hub.h - a hub node's side: serves the sessions of fronts. Thread: loop. */
#pragma once

#include "broker/front/front.h"
#include "broker/leaf/leaf_link.h"

struct front_hub;

struct front_hub *front_hub_new(const struct front_parts *parts);
void front_hub_free(struct front_hub *hub);
/* Takes on a link that a front has dialled. The other functions take only such links. */
void front_hub_add(struct front_hub *hub, struct leaf_link *link, uint64_t version);
void front_hub_activated(struct leaf_link *link);
void front_hub_remove(struct leaf_link *link);
void front_hub_figures(const struct front_hub *hub, struct front_figures *out);
void front_hub_report(const struct front_hub *hub, struct progress_sink *sink);
void front_hub_describe(const struct front_hub *hub, const char *account, struct json_out *j);
