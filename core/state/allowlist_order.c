#include "core/state/allowlist_order.h"

#include "core/state/rule_sets.h"
#include "core/state/state_internal.h"

#include <stdlib.h>

#define ORDERED_SITES_MAX 4096u
/* The number of recent changes whose order is stored. */
#define RANKS_MAX 16u

static struct hm_bytes find_order(const struct hm_state *state, struct hm_bytes site)
{
    const struct hm_record *record =
        hm_records_of(&state->view.records, HM_SCOPE_ALLOWLIST_ORDER, site);
    return record && hm_state_feature(state) >= HM_FEATURE_1_3 ? record->value
                                                               : (struct hm_bytes){0};
}

static bool read_next_line(struct hm_bytes *order, uint64_t *rank, struct hm_bytes *rule)
{
    struct hm_name number;
    if (!hm_text_line(order, rule) || !hm_text_name(rule, &number)) {
        return false;
    }
    *rank = strtoull(number.text, NULL, 10);
    return hm_retained_read_rule(*rule, " ", rule);
}

uint64_t hm_allowlist_order_rank(const struct hm_state *state, struct hm_bytes site,
                                 struct hm_bytes rule)
{
    struct hm_bytes order = find_order(state, site), listed;
    for (uint64_t rank; read_next_line(&order, &rank, &listed);) {
        if (hm_bytes_equal(listed, rule)) {
            return rank;
        }
    }
    return 0;
}

uint64_t hm_allowlist_order_newest(const struct hm_state *state, struct hm_bytes site)
{
    struct hm_bytes order = find_order(state, site), rule;
    uint64_t rank;
    return read_next_line(&order, &rank, &rule) ? rank : 0;
}

static void write_order(struct hm_state *state, struct hm_bytes site, struct hm_bytes order,
                        struct hm_outcome *out)
{
    uint64_t index = out->index;
    if (!hm_bytes_equal(find_order(state, site), order)) {
        hm_state_emit_record(state, HM_SCOPE_ALLOWLIST_ORDER, site, order.size ? &order : NULL,
                             out);
    }
    out->index = index;
}

/* Returns a rank above those of all other rules. A change that reaches one host after another thus
 * writes the record only once. */
static uint64_t choose_rank(struct hm_bytes order, struct hm_bytes changed)
{
    struct hm_bytes rule;
    for (uint64_t rank; read_next_line(&order, &rank, &rule);) {
        if (!hm_rule_set_has(changed, rule)) {
            return rank + 1;
        }
    }
    return 1;
}

void hm_allowlist_order_add(struct hm_state *state, struct hm_bytes site, struct hm_bytes changed,
                            struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, order);
    struct hm_bytes earlier = find_order(state, site), rule;
    uint64_t newest = choose_rank(earlier, changed);
    for (struct hm_bytes rest = changed; hm_retained_next_rule(&rest, &rule);) {
        if (hm_rule_is_access_tag(rule)) {
            hm_buf_printf(&order, "%llu %.*s\n", (unsigned long long)newest, HM_TEXT(rule));
        }
    }
    struct hm_range all = hm_records_range(&state->view.records, HM_SCOPE_ALLOWLIST_ORDER);
    if (order.size == 0 || (earlier.size == 0 && all.end - all.first >= ORDERED_SITES_MAX)) {
        return;
    }
    for (uint64_t rank; read_next_line(&earlier, &rank, &rule);) {
        if (rank + RANKS_MAX > newest && !hm_rule_set_has(changed, rule)) {
            hm_buf_printf(&order, "%llu %.*s\n", (unsigned long long)rank, HM_TEXT(rule));
        }
    }
    if (order.size > HM_RULE_SET_BYTES_MAX) {
        hm_buf_clear(&order);
    }
    write_order(state, site, hm_buf_view(&order), out);
}

void hm_allowlist_order_delete(struct hm_state *state, struct hm_bytes site, struct hm_outcome *out)
{
    write_order(state, site, (struct hm_bytes){0}, out);
}
