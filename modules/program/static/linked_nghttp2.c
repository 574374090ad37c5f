/* Links nghttp2 into the static program, for gRPC health checks. */
#include "modules/roles/host/health_checks/nghttp2_library.h"

#define INITIALIZER(name) .name = name,

const struct hm_nghttp2 hm_linked_nghttp2 = {HM_NGHTTP2_FUNCTIONS(INITIALIZER)};
