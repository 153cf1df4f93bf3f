/* policy_report.h - what /policyz, /jsz and /statusz say about policies. Thread: loop. */
#pragma once

#include "broker/monitor/status/findings.h"
#include "broker/monitor/status/roster.h"
#include "store/state/state.h"

/* Writes the object "policy" of the consumer, or of the stream if `c` is NULL, unless no rule
 * applies. For each key it has the effective value, the rule's text and name, and the client's
 * value. */
void policy_report_asset(const struct stream *s, const struct consumer *c, struct json_out *j);
/* Writes the object "client": the client's value of every key that a policy can set. */
void policy_report_client(const struct stream *s, const struct consumer *c, struct json_out *j);
/* Writes the object "policies": the rules in effect, and the members that have other ones. */
void policy_report_rules(const struct monitor *m, const struct roster *r, struct json_out *j);
/* Finds the members whose policies are not those in effect. */
void policy_report_members(struct findings *f, const struct monitor *m, const struct roster *r);
/* Writes the array "suggestions", with the policies that an ocis lacks. They are no findings: an
 * upgrade must not change what doctor's exit status says about a healthy cluster. */
void policy_report_suggestions(const struct monitor *m, struct json_out *j);
