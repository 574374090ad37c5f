/* Reads and writes this cluster's federation record: the member list and any pending change. */
#include "modules/roles/dc/dc.h"

#define WRITE_MS 8000u

static bool has_addr(const struct hm_dc_site *site, const struct hm_addr *addr)
{
    return HM_FIND(site->addrs, site->addrs_count, one, hm_addr_equal(one, addr));
}

/* Adds an address unless it is a duplicate. `site` must have capacity for HM_DC_ADDRS_MAX. */
static void add_addr(struct hm_dc_site *site, const struct hm_addr *addr)
{
    if (site->addrs_count < HM_DC_ADDRS_MAX && !has_addr(site, addr)) {
        site->addrs[site->addrs_count++] = *addr;
    }
}

void hm_dc_add_local_addrs(struct hm_module_ctx *ctx, struct hm_dc_site *self)
{
    const struct hm_dc *dc = hm_module_state(ctx);
    const struct hm_module_member *member;
    for (size_t cursor = 0; (member = hm_module_next_member(ctx, &cursor));) {
        if (hm_module_member_has_role(member, "dc")) {
            add_addr(self, hm_addr_is_none(&dc->addr) ? &member->addr : &dc->addr);
        }
    }
}

void hm_dc_draft_fini(struct hm_dc_draft *draft)
{
    hm_arena_fini(&draft->arena);
}

struct hm_dc_record *hm_dc_load(struct hm_module_ctx *ctx, struct hm_dc_draft *draft)
{
    const struct hm_module_record *record =
        hm_role_record(ctx, HM_DC_SCOPE, hm_bytes_of_text(HM_DC_STATE_KEY));
    struct hm_dc_record *own = &draft->record;
    *draft = (struct hm_dc_draft){0};
    if (record) {
        draft->index = record->index;
        draft->before = record->value;
        if (!hm_dc_record_decode(record->value, &draft->arena, own) ||
            hm_dc_is_forged(&own->list) || hm_dc_is_forged(&own->plan)) {
            *own = (struct hm_dc_record){0};
        }
    }
    uint32_t index = hm_dc_index_of(&own->list, &own->name);
    if (index < own->list.sites_count) {
        struct hm_dc_site *self = &own->list.sites[index];
        struct hm_dc_site before = *self;
        self->addrs = hm_arena_alloc(&draft->arena, HM_DC_ADDRS_MAX, sizeof *self->addrs);
        self->addrs_count = 0;
        hm_dc_add_local_addrs(ctx, self);
        size_t missing = HM_SUM(self->addrs, self->addrs_count, one, !has_addr(&before, one));
        for (uint32_t i = 0; i < before.addrs_count; i++) {
            add_addr(self, &before.addrs[i]);
        }
        /* Change the order only to add an address. Nodes with different `address` settings would
         * otherwise keep overwriting each other. */
        if (!missing) {
            *self = before;
        }
    }
    return own;
}

uint64_t hm_dc_save(struct hm_module_ctx *ctx, struct hm_dc_draft *draft)
{
    HM_LOCAL(hm_buf, value);
    HM_LOCAL(hm_buf, summary_value);
    struct hm_federation_summary summary = hm_dc_summarize(&draft->record, &draft->arena);
    hm_dc_record_encode(&draft->record, &value);
    hm_federation_summary_encode(&summary, &summary_value);
    struct hm_module_condition unchanged = {hm_name_of(HM_DC_SCOPE),
                                            hm_bytes_of_text(HM_DC_STATE_KEY), draft->index};
    struct hm_module_change changes[] = {
        {unchanged.scope, unchanged.key, true, hm_buf_view(&value)},
        {hm_name_of(HM_DC_SUMMARY_SCOPE), hm_bytes_of_text(HM_FEDERATION_SUMMARY_KEY), true,
         hm_buf_view(&summary_value)}};
    const struct hm_module_record *published =
        hm_role_record(ctx, HM_DC_SUMMARY_SCOPE, changes[1].key);
    bool is_summary_current = published && hm_bytes_equal(published->value, changes[1].value);
    if (is_summary_current && hm_bytes_equal(changes[0].value, draft->before)) {
        return 0;
    }
    struct hm_module_write write = {&unchanged, 1, changes, is_summary_current ? 1 : 2};
    return hm_module_write(ctx, &write, hm_module_now(ctx) + WRITE_MS);
}
