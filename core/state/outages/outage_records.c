#include "core/state/outages/outage_records.h"

#include <hivemind/module.h>

#include <stdlib.h>

void hm_lost_service_write(const struct hm_lost_service *lost, struct hm_buf *out)
{
    hm_buf_printf(out, "%s %s %llu", lost->name.text, lost->host.text,
                  (unsigned long long)lost->until_ms);
}

bool hm_lost_service_read(struct hm_bytes value, struct hm_lost_service *out)
{
    struct hm_lost_service lost;
    if (!hm_text_name(&value, &lost.name) || !hm_name_is_service(&lost.name) ||
        !hm_text_name(&value, &lost.host) || !hm_name_is_label(&lost.host)) {
        return false;
    }
    char digits[sizeof "18446744073709551615"];
    if (!hm_text_copy(hm_text_word(&value), digits, sizeof digits)) {
        return false;
    }
    lost.until_ms = strtoull(digits, NULL, 10);
    *out = lost;
    return true;
}

const struct hm_record *hm_lost_service_find(const struct hm_records *records,
                                             const struct hm_name *service)
{
    const struct hm_name key = hm_name_lower(service);
    return hm_records_of(records, HM_SCOPE_LOST_SERVICES, hm_name_bytes(&key));
}

bool hm_lost_services_are_due(const struct hm_records *records, uint64_t time_ms)
{
    struct hm_range all = hm_records_range(records, HM_SCOPE_LOST_SERVICES);
    for (size_t i = all.first; i < all.end && time_ms != 0; i++) {
        struct hm_lost_service lost;
        if (!hm_lost_service_read(records->items[i]->value, &lost) || lost.until_ms <= time_ms) {
            return true;
        }
    }
    return false;
}

bool hm_lost_site_is_dismissed(const struct hm_records *records, struct hm_bytes vhost)
{
    const struct hm_record *dismissal = hm_records_of(records, HM_SCOPE_DISMISSED_SITES, vhost);
    const struct hm_record *reservation = hm_records_of(records, HM_SCOPE_RESERVED, vhost);
    return dismissal && reservation && dismissal->index > reservation->index;
}
