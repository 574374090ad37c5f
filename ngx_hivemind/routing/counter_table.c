#include "ngx_hivemind/routing/counter_table.h"

/* Length of a key's probe sequence. */
#define PROBES 32u
/* The value of a cell whose slot is being allocated. */
#define RESERVED UINT16_MAX

static uint64_t load_number(const uint64_t *number)
{
    return __atomic_load_n(number, __ATOMIC_ACQUIRE);
}

/* Double hashing: with linear probing, a table that is half full would already overflow. */
static size_t locate_cell(uint64_t key, uint32_t probe)
{
    return (key + probe * (key >> 32 | 1)) % HM_COUNTER_SLOTS_MAX;
}

static uint16_t load_cell(const struct hm_counter_table *table, uint64_t key, uint32_t probe)
{
    return __atomic_load_n(&table->cells[locate_cell(key, probe)], __ATOMIC_ACQUIRE);
}

/* Returns the number of the next slot with this key, or HM_COUNTER_SLOTS_MAX. Start with *probe =
 * 0. Cells are never freed, so a free cell ends the search. */
static inline uint32_t find_next_slot(const struct hm_counter_table *table, uint64_t key,
                                      uint32_t *probe)
{
    uint16_t cell;
    while (*probe < PROBES && (cell = load_cell(table, key, (*probe)++))) {
        if (cell <= HM_COUNTER_SLOTS_MAX && load_number(&table->slots[cell - 1].key) == key) {
            return cell - 1u;
        }
    }
    return HM_COUNTER_SLOTS_MAX;
}

struct hm_counter_slot *hm_counter_table_find(struct hm_counter_table *table, uint64_t key)
{
    uint32_t probe = 0, number = find_next_slot(table, key, &probe);
    return number < HM_COUNTER_SLOTS_MAX ? &table->slots[number] : NULL;
}

/* Returns the slot of a cell with the key 0, or NULL if the slot is in use or another worker won
 * the race. If the worker dies before it sets the key, only this slot is lost. */
static struct hm_counter_slot *claim_cell(struct hm_counter_table *table, uint16_t *cell, hm_ms now)
{
    uint16_t value = __atomic_load_n(cell, __ATOMIC_ACQUIRE);
    if (value == 0 && __atomic_compare_exchange_n(cell, &value, RESERVED, false, __ATOMIC_ACQ_REL,
                                                  __ATOMIC_ACQUIRE)) {
        uint32_t number =
            __atomic_fetch_add(&table->used, 1, __ATOMIC_RELAXED) % HM_COUNTER_SLOTS_MAX;
        __atomic_store_n(cell, (uint16_t)(number + 1), __ATOMIC_RELEASE);
        return &table->slots[number];
    }
    if (value > HM_COUNTER_SLOTS_MAX) {
        return NULL;
    }
    struct hm_counter_slot *slot = &table->slots[value - 1];
    uint64_t key = load_number(&slot->key);
    bool is_idle = key && now > load_number(&slot->used_at) + HM_COUNTER_IDLE_MS;
    if (is_idle && __atomic_compare_exchange_n(&slot->key, &key, 0, false, __ATOMIC_ACQ_REL,
                                               __ATOMIC_RELAXED)) {
        return slot;
    }
    return NULL;
}

struct hm_counter_slot *hm_counter_table_allocate(struct hm_counter_table *table, uint64_t key,
                                                  const struct hm_name *service,
                                                  const struct hm_addr *addr, hm_ms now)
{
    for (uint32_t probe = 0; probe < PROBES; probe++) {
        struct hm_counter_slot *slot =
            claim_cell(table, &table->cells[locate_cell(key, probe)], now);
        if (slot) {
            /* A reader that sees any of the following stores must also see that the key has
             * changed. */
            __atomic_thread_fence(__ATOMIC_RELEASE);
            *slot = (struct hm_counter_slot){.service = *service, .addr = *addr, .used_at = now};
            __atomic_store_n(&slot->key, key, __ATOMIC_RELEASE);
            return slot;
        }
    }
    __atomic_store_n(&table->overflowed_at, now, __ATOMIC_RELAXED);
    return &table->overflow_slot;
}

void hm_counter_slot_add_hidden_error(struct hm_counter_slot *slot, bool is_counted,
                                      uint64_t waited_ms, hm_ms now)
{
    __atomic_store_n(&slot->used_at, now, __ATOMIC_RELAXED);
    if (!is_counted) {
        hm_counter_add(&slot->hidden.requests, 1);
        hm_counter_add(&slot->hidden.first_byte_ms, waited_ms);
    }
    hm_counter_add(&slot->hidden.errors, 1);
}

static struct hm_traffic_counts load_counts(const struct hm_traffic_counts *counts)
{
    return (struct hm_traffic_counts){.requests = load_number(&counts->requests),
                                      .errors = load_number(&counts->errors),
                                      .unserved = load_number(&counts->unserved),
                                      .first_byte_ms = load_number(&counts->first_byte_ms)};
}

static struct hm_traffic_counts load_figures(const struct hm_counter_slot *slot)
{
    struct hm_traffic_counts sum = load_counts(&slot->counts);
    const struct hm_traffic_counts hidden = load_counts(&slot->hidden);
    hm_traffic_counts_add(&sum, &hidden);
    return sum;
}

uint32_t hm_counter_table_size(const struct hm_counter_table *table)
{
    uint32_t used = __atomic_load_n(&table->used, __ATOMIC_RELAXED);
    return hm_min(used, HM_COUNTER_SLOTS_MAX);
}

void hm_counter_table_sample(struct hm_counter_table *table, uint32_t sample)
{
    uint32_t size = hm_counter_table_size(table);
    HM_EACH(table->slots, size, slot) {
        slot->samples[sample] = load_figures(slot);
    }
}

/* A sample exceeds its counter if the slot was reused while the sample was taken. */
static uint64_t subtract_sample(uint64_t value, uint64_t sample)
{
    return value >= sample ? value - sample : value;
}

static struct hm_traffic_counts count_since(const struct hm_counter_slot *slot, uint32_t sample)
{
    struct hm_traffic_counts start =
        sample < HM_COUNTER_SAMPLES ? slot->samples[sample] : (struct hm_traffic_counts){0};
    struct hm_traffic_counts end =
        sample < HM_COUNTER_SAMPLES ? load_figures(slot) : load_counts(&slot->counts);
    struct hm_traffic_counts counts = {
        .requests = subtract_sample(end.requests, start.requests),
        .errors = subtract_sample(end.errors, start.errors),
        .unserved = subtract_sample(end.unserved, start.unserved),
        .first_byte_ms = subtract_sample(end.first_byte_ms, start.first_byte_ms),
    };
    /* A worker may be between two of its increments. */
    counts.errors = hm_min(counts.errors, counts.requests);
    counts.unserved = hm_min(counts.unserved, counts.errors);
    return counts;
}

bool hm_counter_table_read(const struct hm_counter_table *table, uint32_t number, uint32_t sample,
                           struct hm_counter_reading *out)
{
    const struct hm_counter_slot *first = &table->slots[number];
    uint64_t key = load_number(&first->key);
    uint32_t probe = 0;
    if (key == 0 || find_next_slot(table, key, &probe) != number) {
        return false;
    }
    struct hm_name service = first->service;
    *out = (struct hm_counter_reading){.addr = first->addr};
    for (; number < HM_COUNTER_SLOTS_MAX; number = find_next_slot(table, key, &probe)) {
        struct hm_traffic_counts counts = count_since(&table->slots[number], sample);
        hm_traffic_counts_add(&out->counts, &counts);
        out->time_ms += table->slots[number].time_ms;
    }
    /* Completes the copy before the key is read again. Pairs with the fence of the allocation. */
    __atomic_thread_fence(__ATOMIC_ACQUIRE);
    return load_number(&first->key) == key &&
           hm_name_set(&out->service, service.text, service.size);
}
