#include "ngx_hivemind/stream/access.h"

#include "ngx_hivemind/common/client_addresses.h"
#include "ngx_hivemind/common/site_lookup.h"

bool ngx_hivemind_may_connect(const ngx_connection_t *c, const struct hm_balance_target *target,
                              ngx_str_t name)
{
    const struct hm_site *site = ngx_hivemind_find_target_site(target, name);
    return site && !hm_site_options_login(&site->declaration.options) &&
           (!site->is_closed ||
            ngx_hivemind_test_connection(c, ngx_hivemind_allows_client,
                                         &(struct ngx_hivemind_allowlists){.site = site}));
}
