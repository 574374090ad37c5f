#include "modules/roles/store/write_order.h"

#include <hivemind/base.h>

#define SLOTS 1024u

struct hm_write_slot {
    uint64_t time; /* no recorded write has a later timestamp */
    hm_ms recorded_at;
    struct hm_store_vector bases;
};

static struct hm_write_slot *find_slot(const struct hm_write_history *history, struct hm_bytes key)
{
    return &history->slots[hm_hash(0, key) % SLOTS];
}

void hm_write_bases_add(struct hm_store_vector *bases, uint64_t writer, uint64_t time)
{
    hm_vector_raise(bases, writer, 0, time);
    if (bases->writers_count <= HM_STORE_BASES_MAX) {
        return;
    }
    /* Instead of the oldest change, require the changes of all writers up to its timestamp. */
    struct hm_store_known *oldest = bases->writers;
    HM_EACH(bases->writers, bases->writers_count, base) {
        if (base->wrote < oldest->wrote) {
            oldest = base;
        }
    }
    bases->ended = hm_max(bases->ended, oldest->wrote);
    *oldest = bases->writers[--bases->writers_count];
}

static void merge_bases(struct hm_store_vector *bases, const struct hm_store_vector *other)
{
    bases->ended = hm_max(bases->ended, other->ended);
    HM_EACH(other->writers, other->writers_count, base) {
        hm_write_bases_add(bases, base->writer, base->wrote);
    }
}

hm_ms hm_write_history_require(const struct hm_write_history *history,
                               const struct hm_store_write *write, struct hm_store_order *order)
{
    hm_ms recorded_at = 0;
    for (uint32_t i = 0; history->slots && i < write->changes_count; i++) {
        const struct hm_write_slot *slot = find_slot(history, write->changes[i].key);
        order->after = hm_max(order->after, slot->time);
        recorded_at = hm_max(recorded_at, slot->recorded_at);
        if (write->changes[i].what == HM_STORE_PATCH) {
            merge_bases(&order->bases, &slot->bases);
        }
    }
    return recorded_at;
}

static void forget_writes_after(struct hm_write_slot *slot, uint64_t time)
{
    slot->time = time;
    slot->bases.ended = hm_min(slot->bases.ended, time);
    HM_FILTER(slot->bases.writers, slot->bases.writers_count, base, base->wrote <= time);
}

void hm_write_history_record(struct hm_write_history *history, hm_ms now,
                             const struct hm_store_write *write, const struct hm_store_order *order,
                             const struct hm_store_receipt *receipt)
{
    if (!history->slots) {
        history->slots = hm_alloc(SLOTS, sizeof *history->slots);
    }
    HM_EACH(write->changes, write->changes_count, change) {
        struct hm_write_slot *slot = find_slot(history, change->key);
        /* A replica ignores `after` only if the later writes no longer exist on any replica. */
        if (receipt->time < slot->time && slot->time <= order->after) {
            forget_writes_after(slot, receipt->time);
        }
        slot->time = hm_max(slot->time, receipt->time);
        slot->recorded_at = now;
        merge_bases(&slot->bases, &receipt->bases);
    }
}

void hm_write_history_fini(struct hm_write_history *history)
{
    for (size_t i = 0; history->slots && i < SLOTS; i++) {
        hm_vector_fini(&history->slots[i].bases);
    }
    hm_free(history->slots);
    history->slots = NULL;
}
