/* Lists the TSIG keys to which the zone setting `secondary` refers. */
#include "modules/dns/secondary/primaries.h"
#include "modules/dns/tsig/key_users.h"

void hm_dns_secondary_list_keys(const struct hm_records *, const struct hm_module_record *option,
                                struct hm_dns_key_visitor *visitor)
{
    struct hm_dns_primaries primaries;
    if (hm_dns_primaries_read(option->value, &primaries)) {
        hm_dns_key_visit(visitor, &primaries.key);
    }
}
