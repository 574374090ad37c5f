/* Reads and writes this cluster's federation record: the member list and any pending change. */
#include "core/roles/records.h"
#include "modules/dc/dc.h"

#define WRITE_MS 8000u

static bool has_addr(const struct hm_dc_site *site, const struct hm_addr *addr)
{
    return HM_FIND(site->addrs, site->addrs_count, one, hm_addr_equal(&one->addr, addr));
}

/* Adds an address unless it is a duplicate. `site` must have capacity for HM_DC_ADDRS_MAX. */
static void add_addr(struct hm_dc_site *site, const struct hm_addr *addr)
{
    if (site->addrs_count < HM_DC_ADDRS_MAX && !has_addr(site, addr)) {
        site->addrs[site->addrs_count++].addr = *addr;
    }
}

void hm_dc_add_own_addrs(struct hm_module_ctx *ctx, struct hm_dc_site *self)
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
    *draft = (struct hm_dc_draft){.message.kind = HM_MSG_dc_record};
    if (record) {
        draft->index = record->index;
        draft->before = record->value;
        if (hm_message_decode_only(record->value, HM_MSG_dc_record, &draft->arena,
                                   &draft->message) != HM_OK ||
            hm_dc_is_forged(&draft->message.dc_record.list) ||
            hm_dc_is_forged(&draft->message.dc_record.plan)) {
            draft->message = HM_MSG(dc_record);
        }
    }
    struct hm_dc_record *own = &draft->message.dc_record;
    uint32_t place = hm_dc_place(&own->list, &own->name);
    if (place < own->list.sites_count) {
        struct hm_dc_site *self = &own->list.sites[place];
        struct hm_dc_site before = *self;
        self->addrs = hm_arena_alloc(&draft->arena, HM_DC_ADDRS_MAX, sizeof *self->addrs);
        self->addrs_count = 0;
        hm_dc_add_own_addrs(ctx, self);
        size_t missing =
            HM_SUM(self->addrs, self->addrs_count, one, !has_addr(&before, &one->addr));
        for (uint32_t i = 0; i < before.addrs_count; i++) {
            add_addr(self, &before.addrs[i].addr);
        }
        /* Change the order only to add an address. Nodes with different `address` settings would
         * otherwise keep overwriting each other. */
        *self = missing ? *self : before;
    }
    return own;
}

uint64_t hm_dc_save(struct hm_module_ctx *ctx, struct hm_dc_draft *draft)
{
    HM_LOCAL(hm_buf, value);
    hm_message_encode(&value, &draft->message);
    return hm_bytes_equal(hm_buf_view(&value), draft->before)
               ? 0
               : hm_role_write(ctx, HM_DC_SCOPE, hm_bytes_of_text(HM_DC_STATE_KEY), draft->index,
                               hm_buf_view(&value), WRITE_MS);
}
