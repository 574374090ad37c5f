/* Builds the fuzzers of role http without an extension. */
#include "modules/roles/http/tests/http_routes.h"

const struct hm_http_extension *const fuzzed_extension = NULL;

void *fuzzed_extension_state(void)
{
    return NULL;
}
