#include "ngx_hivemind/https/order_slots.h"

#include <hivemind/base.h>

bool hm_order_slots_are_active(const struct hm_order_slots *slots)
{
    return HM_FIND(slots->items, HM_ORDERS_MAX, order, hm_order_is_active(order)) != nullptr;
}

struct hm_acme_order *hm_order_slots_find_free(struct hm_order_slots *slots)
{
    return HM_FIND(slots->items, HM_ORDERS_MAX, order, !hm_order_is_active(order));
}

static bool is_working(const struct hm_order_slots *slots, const struct hm_order_source *source)
{
    const struct hm_order_source *last =
        &slots->working[source->ca_hash % HM_COUNT(slots->working)];
    return last->ca_hash == source->ca_hash && last->account_index == source->account_index;
}

static bool is_conflict(const struct hm_order_slots *slots, const struct hm_order_source *active,
                        const struct hm_order_source *source)
{
    /* A name and its wildcard share one challenge record. */
    if (active->is_by_dns && source->is_by_dns) {
        return true;
    }
    /* With a closed port, concurrent orders would use up the CA's limit of failed validations. */
    return active->ca_hash == source->ca_hash && !is_working(slots, source);
}

bool hm_order_slots_admit(const struct hm_order_slots *slots, struct hm_bytes site,
                          const struct hm_order_source *source)
{
    return !HM_FIND(slots->items, HM_ORDERS_MAX, order,
                    hm_order_is_active(order) && (hm_text_is(site, order->site) ||
                                                  is_conflict(slots, &order->source, source)));
}

void hm_order_slots_note_result(struct hm_order_slots *slots, const struct hm_order_source *source,
                                bool has_succeeded)
{
    struct hm_order_source *last = &slots->working[source->ca_hash % HM_COUNT(slots->working)];
    if (!has_succeeded) {
        *last = (struct hm_order_source){0};
    } else if (!source->is_by_dns) { /* dns-01 does not show that the port is open */
        *last = *source;
    }
}
