/* The HTTP routes of the nginx role. A node in any nginx instance answers them. */
#include "modules/lib/nginx_protocol/requests.h"

#include <hivemind/http.h>

#include <stddef.h>

extern const struct hm_http_routes hm_nginx_http_routes;

static const struct hm_http_path paths[] = {
    {.method = "GET",
     .path = "/nginx/sites",
     .number = HM_NGINX_REQUEST_SITE_RULES,
     .permission = HM_HTTP_READ,
     .help =
         "List the sites (virtual hosts) with the rules that nginx enforces. A client must match "
         "every list in `allowlists`. A route that removes its prefix has `strip`. `omitted` "
         "counts the sites that exceed the response limit of "
         "1 MiB. `retained` lists the first 128 KiB of the rules that still apply although their "
         "host has failed or stopped. `restrictions` has the `prefix` and the `allowlist` of each "
         "restricted route of a declared site. `source` is as in GET /sites. `unowned` lists the "
         "names that have only a stored allowlist",
     .example = "$URL/nginx/sites",
     .response =
         "{\"sites\": [{\"site\": \"shop.corp.internal\", \"service\": \"shop\", "
         "\"redirect\": \"\", "
         "\"routes\": [{\"prefix\": \"/api\", \"service\": \"api\", \"strip\": true}], "
         "\"allowlists\": "
         "[\"10.0.0.0/8\"], \"restrictions\": [], \"source\": \"announced\"}], \"unowned\": [], "
         "\"retained\": [{\"site\": \"shop.corp.internal\", \"service\": "
         "\"shop\", \"host\": \"web-2\", \"rules\": [\"allow=10.0.0.0/8\"]}], \"omitted\": 0}",
     .optional_keys = "strip retained restrictions source unowned"},
    {.method = "GET",
     .path = "/nginx/certificates",
     .number = HM_NGINX_REQUEST_CERTIFICATES,
     .permission = HM_HTTP_READ,
     .help =
         "List the TLS certificates, as `hivemind https list` does. `ends` is the expiry in Unix "
         "seconds, or 0 if there is no certificate yet. `fix` is a command if you must act",
     .example = "$URL/nginx/certificates",
     .response =
         "[{\"site\": \"shop.corp.internal\", \"issuer\": \"Corp CA\", \"until\": \"2027-03-01\", "
         "\"state\": \"served\", \"fix\": \"\", \"ends\": 1803859200}]"},
    {0},
};

const struct hm_http_routes hm_nginx_http_routes = {.abi = HM_ABI, .list = paths};
