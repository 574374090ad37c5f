/* Reads and writes the committed records of VIPs, one record per VIP. */
#include "modules/roles/vip/vip.h"

#define WRITE_MS   4000u
#define CONFIRM_MS 1000u /* timeout for confirming a record */

void hm_vip_reply(struct hm_module_ctx *ctx, uint64_t *token, enum hm_status status,
                  const char *json, const char *format, ...)
{
    char text[HM_VIP_TEXT_BYTES];
    HM_FORMAT(text, format);
    struct hm_reply reply = {status, hm_bytes_of_text(text), 0, hm_bytes_of_text(json)};
    hm_module_reply(ctx, *token, &reply);
    *token = 0;
}

struct hm_vip *hm_vip_find(const struct hm_vips *vips, const struct hm_addr *addr)
{
    return HM_FIND(vips->items, vips->count, vip, hm_addr_same_ip(&vip->addr, addr));
}

struct hm_vip *hm_vip_find_or_add(struct hm_vips *vips, const struct hm_addr *addr)
{
    struct hm_vip *vip = hm_vip_find(vips, addr);
    if (!vip) {
        vip = &HM_APPEND(vips->items, vips->count);
        *vip =
            (struct hm_vip){.addr = *addr, .takeover_at = HM_NEVER, .unanswered_since = HM_NEVER};
        hm_addr_format_ip(addr, vip->text);
    }
    return vip;
}

void hm_vip_write_record(struct hm_module_ctx *ctx, struct hm_vip *vip, const char *holder)
{
    HM_LOCAL(hm_buf, value);
    struct hm_name scope = hm_name_of(HM_VIP_SCOPE);
    struct hm_bytes key = hm_bytes_of_text(vip->text);
    hm_floating_address_encode(
        &(struct hm_floating_address){.service = vip->service,
                                      .holder = hm_name_of(holder ? holder : "")},
        &value);
    struct hm_module_condition unchanged = {scope, key, vip->index};
    struct hm_name site_scope = hm_name_of(HM_VIP_DNS_SCOPE);
    struct hm_module_change changes[] = {{scope, key, holder && *holder, hm_buf_view(&value)},
                                         {site_scope, key, false, {0}}};
    bool maps_sites = hm_role_record(ctx, HM_VIP_DNS_SCOPE, key);
    uint32_t count = 1;
    if (!holder) {
        count = 0;
    } else if (!*holder && maps_sites) {
        count = 2;
    }
    struct hm_module_write write = {&unchanged, !holder || *holder, changes, count};
    vip->write =
        hm_module_write(ctx, &write, hm_module_now(ctx) + (holder ? WRITE_MS : CONFIRM_MS));
}

bool hm_vip_may_add(struct hm_module_ctx *ctx, const struct hm_addr *addr)
{
    const struct hm_vips *vips = hm_module_state(ctx);
    const struct hm_module_member *member;
    bool may = vips->count < HM_VIPS_MAX && hm_addr_reach(addr) == HM_REACH_ROUTED;
    for (size_t cursor = 0; may && (member = hm_module_next_member(ctx, &cursor));) {
        may =
            !hm_addr_same_ip(&member->addr, addr) || !hm_module_member_has_role(member, "control");
    }
    return may;
}

/* Answers a request to add a VIP that another host has added first. That host may have acted on
 * the same request, because a request that is not answered in time goes to the next host. */
static void reply_to_late_add(struct hm_module_ctx *ctx, struct hm_vip *vip, bool is_same_service)
{
    if (!is_same_service || hm_name_is(&vip->holder, HM_FLOATING_UNASSIGNED)) {
        hm_vip_reply(ctx, &vip->token, HM_CONFLICT, "",
                     "%s was changed by a concurrent request and is now held by %s", vip->text,
                     vip->holder.text);
    } else if (vip->token) {
        hm_vip_reply_with_holder(ctx, vip, nullptr);
    }
}

void hm_vip_reply_with_holder(struct hm_module_ctx *ctx, struct hm_vip *vip, const char *interface)
{
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_buf, json);
    hm_buf_printf(&text, "%s is on %s", vip->text, vip->holder.text);
    hm_buf_printf(&json, "{\"address\":\"%s\",\"host\":", vip->text);
    hm_utf8_put_json(&json, vip->holder.text, vip->holder.size);
    if (interface) {
        hm_buf_printf(&text, " (%s)", interface);
        hm_buf_printf(&json, ",\"interface\":\"%s\"}", interface);
    } else {
        hm_buf_append_text(&json, ",\"interface\":null}");
    }
    hm_module_reply(ctx, vip->token,
                    &(struct hm_reply){HM_OK, hm_buf_view(&text), vip->index, hm_buf_view(&json)});
    vip->token = 0;
}

bool hm_vip_has_unreadable_record(const struct hm_module_ctx *ctx, const struct hm_vip *vip)
{
    struct hm_floating_address address;
    const struct hm_module_record *record =
        hm_role_record(ctx, HM_VIP_SCOPE, hm_bytes_of_text(vip->text));
    return record && !hm_floating_address_decode(record->value, &address);
}

static void read_record(struct hm_module_ctx *ctx, const struct hm_module_record *record)
{
    struct hm_vips *vips = hm_module_state(ctx);
    struct hm_floating_address now;
    char key[HM_ADDR_TEXT_BYTES];
    struct hm_addr addr;
    if (!hm_floating_address_decode(record->value, &now) ||
        !hm_text_copy(record->key, key, sizeof key) || !hm_addr_parse(key, 0, &addr)) {
        return; /* the record was written by a later release */
    }
    if (!hm_text_is(record->key, HM_IP_TEXT(&addr)) ||
        (!hm_vip_find(vips, &addr) && !hm_vip_may_add(ctx, &addr))) {
        return;
    }
    struct hm_vip *vip = hm_vip_find_or_add(vips, &addr);
    vip->exists = true;
    if (vip->index != record->index) {
        /* A pending request survives a concurrent change: a removal is already in flight, and a
         * takeover is written again. */
        bool removes = vip->token && vip->index && vip->takeover_at == HM_NEVER;
        bool takes = vip->token && vip->index && !removes;
        bool is_same_service = hm_name_equal(&vip->service, &now.service);
        vip->index = record->index;
        vip->service = now.service;
        vip->holder = now.holder;
        vip->is_claimed = vip->is_paused = false;
        if (!removes) {
            vip->write = 0;
        }
        vip->takeover_at = HM_NEVER;
        vip->leaves_until = 0;
        vip->runs_again = vip->runner != NULL;
        if (!hm_name_equal(&vip->holder, &vips->own)) {
            vip->link.index = 0;
            hm_vip_remove_address(&vips->closer,
                                  &vip->addr); /* the address may remain from before a restart */
            if (vip->runner && !hm_module_runner_is_busy(vip->runner)) {
                hm_module_runner_free(vip->runner);
                vip->runner = NULL;
            }
            vip->takeover_at = takes ? hm_module_now(ctx) : HM_NEVER;
            if (!takes && !removes) {
                reply_to_late_add(ctx, vip, is_same_service);
            }
        }
    }
}

void hm_vip_follow_records(struct hm_module_ctx *ctx)
{
    struct hm_vips *vips = hm_module_state(ctx);
    const struct hm_module_record *record;
    for (size_t i = 0; i < vips->count; i++) {
        vips->items[i].exists = false;
    }
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, HM_VIP_SCOPE, &cursor));) {
        read_record(ctx, record);
    }
    for (size_t i = vips->count; i > 0; i--) {
        struct hm_vip *vip = &vips->items[i - 1];
        if (!vip->exists && (vip->index || !vip->token)) {
            if (vip->index) {
                hm_vip_remove_address(&vips->closer, &vip->addr);
            }
            hm_module_runner_free(vip->runner);
            hm_vip_reply(ctx, &vip->token, HM_OK, "{}", "removed VIP %s", vip->text);
            *vip = vips->items[--vips->count];
        }
    }
}
