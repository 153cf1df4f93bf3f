/* version.c - see version.h. This is the only file that is compiled again for each commit. */
#include "cmd/common/version.h"

#include "generated/commit.h"

const char *version_commit(void)
{
    return GENERATED_COMMIT;
}
