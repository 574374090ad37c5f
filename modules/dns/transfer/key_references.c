/* Lists the TSIG keys to which the zone setting `transfer` refers. */
#include "dns_processor/role/zone_records.h"
#include "dns_processor/settings/zone_options.h"
#include "modules/dns/transfer/secondaries.h"
#include "modules/dns/tsig/key_users.h"

void hm_dns_transfer_list_keys(const struct hm_records *records,
                               const struct hm_module_record *option,
                               struct hm_dns_key_visitor *visitor)
{
    HM_LOCAL(hm_buf, record_key);
    hm_buf_printf(&record_key, "%.*s_keys", HM_TEXT(option->key));
    const struct hm_module_record *more_keys =
        hm_dns_record_find(records, HM_DNS_SCOPE_OPTIONS, hm_buf_view(&record_key));
    struct hm_dns_secondaries secondaries;
    if (!hm_dns_secondaries_read(option->value, more_keys ? more_keys->value : (struct hm_bytes){0},
                                 &secondaries)) {
        return;
    }
    for (size_t i = 0; i < secondaries.key_count; i++) {
        hm_dns_key_visit(visitor, &secondaries.keys[i]);
    }
    hm_dns_secondaries_fini(&secondaries);
}
