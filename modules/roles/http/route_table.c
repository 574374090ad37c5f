#include "modules/roles/http/routes/route_table.h"

#define ROUTE(name) &hm_http_##name,
const struct hm_http_route *const hm_http_routes_builtin[] = {
#include "modules/roles/http/routes/route_table.def"
    NULL,
};
