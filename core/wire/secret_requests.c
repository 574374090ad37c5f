#include "core/wire/secret_requests.h"

static const struct {
    const char *role;
    uint32_t number;
} secret_requests[] = {
    {"nginx", HM_SECRET_NGINX_PUBLIC_KEY},      {"nginx", HM_SECRET_NGINX_CERTIFICATE},
    {"nginx", HM_SECRET_NGINX_EXPORT},          {"nginx", HM_SECRET_NGINX_BINDING_PREVIEW},
    {"nginx", HM_SECRET_NGINX_ACCOUNT_BINDING}, {"dns", HM_SECRET_DNS_TSIG_KEY},
    {"dns", HM_SECRET_DNS_DNSSEC_KEY},
};

bool hm_role_request_is_secret(const struct hm_role_call *request)
{
    return request->source == HM_SOURCE_PEER ||
           HM_FIND(secret_requests, HM_COUNT(secret_requests), row,
                   row->number == request->number && hm_name_is(&request->role, row->role));
}
