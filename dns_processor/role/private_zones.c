/* Restricts private names if the node's own address is private, and raises the notices of the
 * refused queries. A node restarts when its address changes. */
#include "core/conf/networks.h"
#include "core/private_api/notice_calls.h"
#include "core/role_support/notice_mailbox.h"
#include "dns_processor/role/subsystems.h"

/* Refusals accumulate for this time, so that a flood does not occupy the node's thread. */
static constexpr hm_ms DELAY_MS = 200;

struct hm_dns_private_zones {
    struct hm_dns_refusal_handler handler; /* must be first */
    struct hm_module_ctx *ctx;
    struct hm_notice_mailbox mailbox;
    hm_ms raise_at;
};

static void schedule_notices(struct hm_module_ctx *ctx, void *)
{
    if (ctx) {
        struct hm_dns *dns = hm_module_state(ctx);
        dns->private_zones->raise_at = hm_module_now(ctx) + DELAY_MS;
        hm_module_wake(ctx, hm_module_now(ctx));
    }
}

static void record_refusal(struct hm_dns_refusal_handler *handler, const struct hm_dns_name *zone,
                           const struct hm_dns_name *name, const struct hm_addr *client)
{
    struct hm_dns_private_zones *state = (struct hm_dns_private_zones *)(void *)handler;
    struct hm_bytes site = hm_bytes_of_text(zone ? HM_DNS_NAME_TEXT(zone) : "");
    struct hm_bytes path = hm_bytes_of_text(HM_DNS_NAME_TEXT(name));
    struct hm_notice notice = hm_notice_make(HM_NOTICE_PRIVATE_ZONES, site, *client, path);
    if (hm_notice_mailbox_add(&state->mailbox, &notice)) {
        (void)!hm_module_post(state->ctx, schedule_notices, nullptr);
    }
}

static void init_restriction(struct hm_dns *dns)
{
    *dns->private_zones = (struct hm_dns_private_zones){
        {record_refusal}, dns->ctx, {.lock = PTHREAD_MUTEX_INITIALIZER}, HM_NEVER};
    if (hm_networks_is_private(hm_module_address(dns->ctx))) {
        dns->refusal_handler = &dns->private_zones->handler;
    }
}

/* A reload clears the node's notices, so earlier refusals must not raise them again. */
static void discard_refusals(struct hm_dns *dns, const struct hm_conf_node *,
                             struct hm_conf_errors *)
{
    struct hm_notice notices[HM_NOTICE_MAILBOX_MAX];
    hm_notice_mailbox_take(&dns->private_zones->mailbox, notices);
}

static hm_ms find_notice_deadline(const struct hm_dns *dns)
{
    return dns->private_zones->raise_at;
}

static void raise_notices(struct hm_dns *dns, hm_ms)
{
    struct hm_notice notices[HM_NOTICE_MAILBOX_MAX];
    size_t count = hm_notice_mailbox_take(&dns->private_zones->mailbox, notices);
    for (size_t i = 0; i < count; i++) {
        hm_module_raise_notice(dns->ctx, &notices[i]);
    }
    dns->private_zones->raise_at = HM_NEVER;
}

static void flush_notices(struct hm_module_ctx *ctx)
{
    raise_notices(hm_module_state(ctx), hm_module_now(ctx));
}

static enum hm_status register_flush(struct hm_dns *dns, struct hm_buf *)
{
    hm_module_set_notice_flush(dns->ctx, flush_notices);
    return HM_OK;
}

const struct hm_dns_subsystem hm_dns_subsystem_private_zones = {
    .keeps = HM_DNS_STATE(private_zones),
    .init = init_restriction,
    .configure = discard_refusals,
    .start = register_flush,
    .tick = raise_notices,
    .deadline = find_notice_deadline,
};
