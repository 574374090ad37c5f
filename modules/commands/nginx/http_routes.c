/* The HTTP routes of the nginx role. A node in any nginx instance answers them. */
#include "ngx_hivemind/protocol/requests.h"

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
         "1 MiB. `restrictions` has the `prefix` and the `allowlist` of each restricted route. "
         "A site with the key `login` has `logins`, with the `prefix` and the login `service` of "
         "each stated login. A login with passwords has an empty service, and the names of its "
         "`users`; `none` has "
         "only an empty service. `source` is as in GET /sites",
     .example = "$URL/nginx/sites",
     .response =
         "{\"sites\": [{\"site\": \"shop.corp.internal\", \"service\": \"shop\", "
         "\"redirect\": \"\", "
         "\"routes\": [{\"prefix\": \"/api\", \"service\": \"api\", \"strip\": true}], "
         "\"allowlists\": "
         "[\"10.0.0.0/8\"], \"restrictions\": [], \"source\": \"declared\"}], \"omitted\": 0}",
     .optional_keys = "strip restrictions logins source"},
    {.method = "GET",
     .path = "/nginx/certificates",
     .number = HM_NGINX_REQUEST_CERTIFICATES,
     .permission = HM_HTTP_READ,
     .help =
         "List the TLS certificates, as `hivemind https list` does. `ends` is the expiry in Unix "
         "seconds, or 0 if there is no certificate yet. `fix` is a command if you must act. A "
         "certificate of a private CA has `root`, with its SHA-256 `fingerprint`; `exposed` is "
         "true if a revoked machine has the CA's key",
     .example = "$URL/nginx/certificates",
     .response = "[{\"site\": \"shop.corp.internal\", \"issuer\": \"Hivemind private CA\", "
                 "\"until\": \"2027-03-01\", "
                 "\"state\": \"served\", \"fix\": \"\", \"ends\": 1803859200, "
                 "\"root\": {\"fingerprint\": \"3F:9A:...\", \"exposed\": false}}]",
     .optional_keys = "root"},
    {0},
};

const struct hm_http_routes hm_nginx_http_routes = {.abi = HM_ABI, .list = paths};
