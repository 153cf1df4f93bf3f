/* rights_text.c - see rights_text.h. */
#include "broker/core/rights_text.h"

void rights_text_write(struct writer *w, const struct permissions *rights)
{
    if (rights == NULL) return;
    if (rights->lists[PERMISSIONS_PUB_ALLOW].given) writer_put(w, " +", 2);
    for (enum permissions_list l = PERMISSIONS_PUB_ALLOW; l <= PERMISSIONS_PUB_DENY; l++) {
        for (size_t i = 0; i < rights->lists[l].count; i++) {
            struct text subject = rights->lists[l].entries[i].subject;
            writer_put(w, l == PERMISSIONS_PUB_ALLOW ? " +" : " -", 2);
            writer_put(w, subject.at, subject.bytes);
        }
    }
}

struct permissions *rights_text_read(struct text rest)
{
    struct permissions *rights = permissions_new();
    bool valid = rest.bytes == 0 || text_cut(&rest, ' ').bytes == 0;
    while (valid && rest.bytes != 0) {
        struct text word = text_cut(&rest, ' ');
        bool allows = text_starts(word, TEXT("+"));
        enum permissions_list list = allows ? PERMISSIONS_PUB_ALLOW : PERMISSIONS_PUB_DENY;
        permissions_give(rights, list);
        valid = word.bytes > 1
                    ? permissions_add(rights, list, (struct text){word.at + 1, word.bytes - 1})
                    : allows;
    }
    if (valid) return rights;
    permissions_free(rights);
    return NULL;
}
