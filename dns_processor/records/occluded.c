#include "dns_processor/records/occluded.h"

#include "dns_processor/wire/packet.h"
#include "dns_processor/wire/record_types.h"

/* Returns true if the record is allowed at a delegation: NS and DS at the zone cut, and glue at
 * or below it. */
static bool is_allowed_at_zone_cut(const struct hm_dns_zone_records *records,
                                   const struct hm_dns_name *name, uint16_t type, bool is_below)
{
    switch (type) {
    case HM_DNS_NS:
    case HM_DNS_DS:
        return !is_below;
    case HM_DNS_A:
    case HM_DNS_AAAA:
        return !records->is_server || records->is_server(records->context, name);
    default:
        return false;
    }
}

bool hm_dns_is_occluded(const struct hm_dns_zone_records *records, const struct hm_dns_name *zone,
                        const struct hm_dns_name *name, uint16_t type, struct hm_buf *why)
{
    struct hm_dns_name at = *name;
    char text[HM_DNS_NAME_TEXT_BYTES];
    const char *found = NULL;
    if (type == HM_DNS_NS && name->wire[0] == 1 && name->wire[1] == '*') {
        hm_buf_append_text(why, "a wildcard cannot be delegated with NS records");
        return true;
    }
    while (!found && hm_dns_name_labels_before(&at, zone) > 0) {
        bool is_below = at.size < name->size;
        HM_LOCAL(hm_arena, arena);
        struct hm_dns_static_records own = {0};
        (void)records->find(records->context, hm_dns_static_name(&at, zone, text), &arena, &own);
        if (is_below && hm_dns_static_find(&own, HM_DNS_DNAME)) {
            found = "a DNAME record, which redirects all names below it";
        } else if (hm_dns_static_find(&own, HM_DNS_NS) &&
                   !is_allowed_at_zone_cut(records, name, type, is_below)) {
            found = "NS records, which delegate it and all names below it; only glue addresses are "
                    "allowed there";
        }
        if (found) {
            hm_buf_printf(why, "%s has %s", hm_dns_name_format(&at, text), found);
        }
        hm_dns_name_strip(&at);
    }
    return found != NULL;
}

bool hm_dns_report_occluded(const struct hm_dns_zone_records *records,
                            const struct hm_dns_name *zone, const struct hm_dns_name *name,
                            uint16_t type, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, why);
    bool occluded = hm_dns_is_occluded(records, zone, name, type, &why);
    if (occluded) {
        hm_buf_printf(out, "%s %s: %.*s", HM_DNS_NAME_TEXT(name), HM_DNS_TYPE_TEXT(type),
                      HM_TEXT(why));
    }
    return occluded;
}
