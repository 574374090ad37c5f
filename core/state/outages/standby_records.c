#include "core/state/outages/standby_records.h"

#include "core/service/site_selection.h"
#include "core/state/sites/declared_sites.h"

#include <stdlib.h>

static const char *const kind_names[] = {[HM_INSTANCE_DRAINED] = "drained",
                                         [HM_INSTANCE_WITHDRAWN] = "withdrawn",
                                         [HM_INSTANCE_FAILED] = "failed"};

void hm_instance_removal_write_key(const struct hm_name *service, struct hm_bytes vhost,
                                   struct hm_buf *out)
{
    if (vhost.size == 0) {
        vhost = hm_bytes_of_text(HM_NO_VHOST);
    }
    hm_buf_printf(out, "%s %.*s", hm_name_lower(service).text, HM_TEXT(vhost));
}

void hm_instance_removal_write(const struct hm_instance_removal *removal, struct hm_buf *out)
{
    hm_buf_printf(out, "%s %s %llu", kind_names[removal->kind], removal->host.text,
                  (unsigned long long)removal->index);
}

struct hm_instance_removal hm_instance_removal_read(const struct hm_record *record)
{
    struct hm_bytes rest = record ? record->value : hm_bytes_of_text("");
    const struct hm_bytes word = hm_text_word(&rest);
    const char *const *kind =
        HM_FIND(kind_names, HM_COUNT(kind_names), name, hm_text_is(word, *name));
    struct hm_name host;
    char digits[sizeof "18446744073709551615"];
    if (!kind || !hm_text_name(&rest, &host) ||
        !hm_text_copy(hm_text_word(&rest), digits, sizeof digits)) {
        return (struct hm_instance_removal){0};
    }
    return (struct hm_instance_removal){(enum hm_instance_removal_kind)(kind - kind_names), host,
                                        strtoull(digits, NULL, 10)};
}

bool hm_instance_removal_is_declared(const struct hm_records *records, struct hm_bytes key)
{
    struct hm_name service;
    if (!hm_text_name(&key, &service)) {
        return false;
    }
    const struct hm_bytes vhost = hm_text_word(&key);
    if (hm_text_is(vhost, HM_NO_VHOST)) {
        return hm_service_is_declared(records, &service);
    }
    return hm_site_is_declared_for(records, vhost, &service);
}

struct hm_range hm_instance_removals_of(const struct hm_records *records,
                                        const struct hm_name *service)
{
    HM_LOCAL(hm_buf, bound);
    const struct hm_name scope = hm_name_of(HM_SCOPE_INSTANCE_REMOVALS);
    hm_buf_printf(&bound, "%s ", hm_name_lower(service).text);
    size_t first = hm_records_after(records, &scope, hm_buf_view(&bound));
    bound.data[bound.size - 1] = ' ' + 1;
    return (struct hm_range){first, hm_records_after(records, &scope, hm_buf_view(&bound))};
}

/* Replaces `last` with the removal in `record` if that is later. A drain wins a tie. */
static void keep_later(const struct hm_records *records, const struct hm_record *record,
                       struct hm_instance_removal *last)
{
    const struct hm_instance_removal removal = hm_instance_removal_read(record);
    if (removal.kind == HM_INSTANCE_WITHDRAWN &&
        !hm_instance_removal_is_declared(records, record->key)) {
        return;
    }
    if (removal.index > last->index ||
        (removal.index == last->index && removal.kind == HM_INSTANCE_DRAINED)) {
        *last = removal;
    }
}

struct hm_instance_removal hm_last_removal_of_service(const struct hm_records *records,
                                                      const struct hm_name *service)
{
    struct hm_instance_removal last = {0};
    struct hm_range all = hm_instance_removals_of(records, service);
    for (size_t i = all.first; i < all.end; i++) {
        keep_later(records, records->items[i], &last);
    }
    return last;
}

static const struct hm_record *find_record(const struct hm_records *records,
                                           const struct hm_name *service, struct hm_bytes vhost)
{
    HM_LOCAL(hm_buf, key);
    hm_instance_removal_write_key(service, vhost, &key);
    return hm_records_of(records, HM_SCOPE_INSTANCE_REMOVALS, hm_buf_view(&key));
}

struct hm_instance_removal hm_last_removal_of_site(const struct hm_records *records,
                                                   const struct hm_name *service,
                                                   struct hm_bytes site)
{
    struct hm_instance_removal last = {0};
    keep_later(records, find_record(records, service, site), &last);
    if (site.size == 0) {
        return last;
    }
    const struct hm_instance_scope unlisted =
        hm_instance_scope_of(NULL, 0, NULL, 0, hm_service_is_declared(records, service));
    const struct hm_destination destination = {
        site, hm_site_is_declared_for(records, site, service) ? HM_SITE_DECLARED : 0};
    if (hm_instance_serves(&unlisted, &destination)) {
        keep_later(records, find_record(records, service, (struct hm_bytes){0}), &last);
    }
    return last;
}
