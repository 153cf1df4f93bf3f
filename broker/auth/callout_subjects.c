/* callout_subjects.c - see callout_subjects.h. */
#include "broker/auth/callout_subjects.h"

void callout_deny_subjects(struct permissions *p, bool is_service)
{
    (void)permissions_add(p, PERMISSIONS_PUB_DENY, TEXT(CALLOUT_SUBJECT));
    if (is_service) return;
    (void)permissions_add(p, PERMISSIONS_SUB_DENY, TEXT(CALLOUT_SUBJECT));
    (void)permissions_add(p, PERMISSIONS_PUB_DENY, TEXT(CALLOUT_INBOX ">"));
    (void)permissions_add(p, PERMISSIONS_SUB_DENY, TEXT(CALLOUT_INBOX ">"));
}
