/* The holder of a VIP: assigns the address, renews its lifetime, and announces it on the
 * network. */
#include "modules/roles/vip/vip.h"

#include <string.h>

#define LIFETIME_S 3u    /* lifetime of the address on the interface, unless it is renewed */
#define RENEW_MS   1000u /* interval between renewals of the address */
/* Duration of the frequent announcements after a takeover; exceeds LIFETIME_S. */
#define ANNOUNCE_MS 4000u
#define REPEAT_MS   250u /* interval between announcements during ANNOUNCE_MS */
/* Interval between later announcements, in case neighbors missed the first announcements. */
#define REFRESH_MS            5000u
#define SHUTDOWN_SUSPICION_MS 5000u /* how long a holder is suspected after its shutdown notice */
#define REROUTE_MS            300000u
#define RUNS_MAX              4 /* maximum concurrent runs of the command, since a run may hang */
#define GONE_MS               200u /* time for the holder of a removed VIP to release it */
#define PACKETS_MAX                                                              \
    1000 /* maximum packets read per call, so that a flood cannot stall the node \
          */

bool hm_vip_command_failed(const struct hm_vip *vip)
{
    return vip->runner && hm_module_runner_failures(vip->runner) > vip->failures;
}

/* Runs the configured command that routes the VIP to this machine. After a failure, it is
 * retried with a backoff from one second to one minute. After a success, it is repeated every
 * REROUTE_MS, because a slow run on the previous holder may have finished later. That repeat
 * requires the control plane to confirm the record, so that a revoked node cannot take the VIP
 * from its holder. */
static void run_command(struct hm_module_ctx *ctx, struct hm_vip *vip, hm_ms now)
{
    const struct hm_vips *vips = hm_module_state(ctx);
    const struct hm_module_variable variables[] = {
        {"VIP_ADDRESS", hm_bytes_of_text(vip->text)},
        {"VIP_SERVICE", hm_name_bytes(&vip->service)},
        {"VIP_INTERFACE", hm_bytes_of_text(vip->link.name)}};
    const struct hm_module_command command = {vips->command, variables, 3, {0}};
    if (!vip->runner) {
        vip->runner = hm_module_runner_new(ctx, RUNS_MAX, 1);
    }
    vip->failures = hm_module_runner_failures(vip->runner);
    vip->run_at = now + hm_min(1000u << hm_min(vip->runs++, 6), 60000);
    vip->runs_again = false;
    (void)hm_module_runner_run(vip->runner, &command);
}

/* A run that finishes after the new holder's run routes the VIP back to this machine. Rewriting
 * the record makes the holder run its command again. */
hm_ms hm_vip_await_command(struct hm_module_ctx *ctx, struct hm_vip *vip, hm_ms now)
{
    if (!vip->runner) {
        return HM_NEVER;
    }
    if (vip->write || hm_module_runner_is_busy(vip->runner)) {
        return now + RENEW_MS;
    }
    hm_vip_write_record(ctx, vip, vip->holder.text);
    hm_module_runner_free(vip->runner);
    vip->runner = NULL;
    return HM_NEVER;
}

static void begin_to_hold(struct hm_module_ctx *ctx, struct hm_vip *vip, hm_ms now)
{
    const struct hm_vips *vips = hm_module_state(ctx);
    HM_LOCAL(hm_buf, held);
    HM_EACH(vips->items, vips->count, own) {
        hm_buf_append(&held, &own->addr, own->link.index ? sizeof own->addr : 0);
    }
    hm_module_save_file(ctx, HM_VIP_HELD, hm_buf_view(&held));
    vip->renew_at = now;
    vip->announce_end = now + ANNOUNCE_MS;
    vip->runs = 0;
    hm_module_log(ctx, HM_LOG_INFO, "vip acquired", "addr=%s service=%s interface=%s", vip->text,
                  vip->service.text, vip->link.name);
    if (vips->command &&
        vip->index == HM_VIP_RESTORED) { /* the command runs once the record confirms this holder */
        if (!vip->runner) {
            vip->runner = hm_module_runner_new(ctx, RUNS_MAX, 1);
        }
        vip->run_at = now;
    } else if (vips->command) {
        run_command(ctx, vip, now);
    }
}

/* Returns true if the machine's address in the VIP's network has moved to another interface, for
 * example to a bridge or bond. A larger enclosing network is ignored. */
static bool has_network_moved(struct hm_vip *vip, hm_ms now)
{
    struct hm_vip_link link;
    if (now < vip->interface_checked_at + REFRESH_MS) { /* listing all addresses is slow */
        return false;
    }
    vip->interface_checked_at = now;
    return hm_vip_find_link(&vip->addr, false, &link) && link.index != vip->link.index &&
           link.bits >= vip->link.bits && !link.is_ambiguous;
}

/* Rereads the interface, whose MAC address may change, as a bridge's does when a VM starts. If
 * the interface has no carrier, moves the VIP to another interface in that network. Returns
 * false if the VIP is unreachable on this machine. */
static bool follow_interface(struct hm_module_ctx *ctx, struct hm_vip *vip, hm_ms now)
{
    const struct hm_vips *vips = hm_module_state(ctx);
    struct hm_vip_link link = vip->link;
    if (link.index && hm_vip_read_link(&link) && !has_network_moved(vip, now)) {
        if (memcmp(link.mac, vip->link.mac, sizeof link.mac) != 0) {
            vip->announce_end = now + ANNOUNCE_MS;
        }
        vip->link = link;
        return true;
    }
    if (vips->lacks_capabilities || !hm_vip_find_link(&vip->addr, vips->command, &link)) {
        return false;
    }
    if (link.assigned_index != link.index) {
        (void)hm_vip_set(link.assigned_index, &vip->addr, 0);
    }
    vip->link = link;
    begin_to_hold(ctx, vip, now);
    return true;
}

/* If this process was paused, or another machine claims the address, the control plane must
 * confirm that the record is unchanged. An unreachable address stays assigned until the record
 * changes, which requires a quorum. */
hm_ms hm_vip_hold(struct hm_module_ctx *ctx, struct hm_vip *vip, hm_ms now)
{
    struct hm_vips *vips = hm_module_state(ctx);
    bool is_lost = false;
    vip->is_paused = vip->is_paused || (vip->link.index && now > vip->renew_at + RENEW_MS);
    if (!vip->is_paused && (!vip->link.index || now >= vip->renew_at)) {
        is_lost = !follow_interface(ctx, vip, now);
    }
    if (vip->link.index && now >= vip->renew_at) {
        if ((vip->is_paused || vip->is_claimed) && !vip->write) {
            hm_vip_write_record(ctx, vip, NULL);
        }
        if (!vip->is_paused) {
            hm_vip_closer_cancel(&vips->closer, &vip->addr);
            if (hm_vip_set(vip->link.index, &vip->addr, LIFETIME_S) != 0) {
                vip->link.index = 0;
            }
        }
        bool runs = vip->runner && !vip->is_paused && vip->index != HM_VIP_RESTORED;
        if (runs && now >= vip->run_at && (vip->runs_again || hm_vip_command_failed(vip))) {
            run_command(ctx, vip, now);
        } else if (runs && now >= vip->run_at + REROUTE_MS && !vip->write) {
            vip->run_at = now;
            hm_vip_write_record(ctx, vip, NULL);
        }
        vip->renew_at = now + RENEW_MS;
    }
    if ((!vip->link.index || is_lost) && !vip->write) {
        hm_vip_write_record(ctx, vip, HM_FLOATING_UNASSIGNED); /* let another host take over */
    }
    if (!vip->link.index) {
        return now + RENEW_MS;
    }
    if (!vip->is_claimed && !vip->is_paused &&
        (now < vip->announce_end || now >= vip->announced_at + REFRESH_MS)) {
        hm_vip_broadcast(vips->fds, &vip->link, &vip->addr, HM_VIP_CLAIM);
        vip->announced_at = now;
    }
    if (vip->token && !vip->write) {
        hm_vip_reply_with_holder(ctx, vip, vip->link.name);
    }
    return now < vip->announce_end ? now + REPEAT_MS : vip->renew_at;
}

/* Without a response from the control plane, the address stays unless another machine claims it. */
void hm_vip_handle_confirmation(struct hm_module_ctx *ctx, struct hm_vip *vip,
                                enum hm_status status)
{
    struct hm_vips *vips = hm_module_state(ctx);
    if (status == HM_OK || (status != HM_CONFLICT && !vip->is_claimed)) {
        /* Not after a pause: the run could be delayed by a minute, and the VIP may have moved by
         * then. */
        vip->runs_again |= status == HM_OK && vip->runner && !vip->is_paused;
        vip->is_claimed = vip->is_paused = false;
        vip->renew_at = hm_module_now(ctx);
        vip->announce_end = vip->renew_at + ANNOUNCE_MS;
    } else if (!vip->is_paused) {
        hm_module_log(ctx, HM_LOG_WARN, "vip released", "addr=%s why=\"%s\"", vip->text,
                      hm_status_text(status));
        hm_vip_remove_address(&vips->closer, &vip->addr);
        vip->is_paused = true;
    }
}

void hm_vip_on_claims(void *user, int)
{
    struct hm_module_ctx *ctx = user;
    const struct hm_vips *vips = hm_module_state(ctx);
    struct hm_vip_received received;
    const uint8_t *mac = received.mac;
    char text[18];
    for (int i = 0; i < PACKETS_MAX && hm_vip_receive(vips->fds, &received); i++) {
        struct hm_vip *vip = hm_vip_find(vips, &received.vip);
        if (!vip) {
            continue;
        }
        unsigned interface = vip->link.index ? vip->link.index : vip->probed_on;
        if (interface && received.interface != interface) {
            continue;
        }
        snprintf(text, sizeof text, "%02x:%02x:%02x:%02x:%02x:%02x", mac[0], mac[1], mac[2], mac[3],
                 mac[4], mac[5]);
        if (received.is_shutdown) {
            vip->leaves_until = hm_module_now(ctx) + SHUTDOWN_SUSPICION_MS;
            hm_module_wake(ctx, hm_module_now(ctx));
        } else if (vip->token && !vip->index && !vip->write && !vip->probed_at) {
            if (!vip->is_claimed) {
                vip->takeover_at = hm_module_now(ctx) + GONE_MS;
            }
            vip->is_claimed = true;
        } else if (vip->token && !vip->index && !vip->write) {
            hm_vip_reply(ctx, &vip->token, HM_EXISTS, "",
                         "%s is already in use by the machine with the MAC address %s", vip->text,
                         text);
        } else if (!vip->link.index) {
            if (vip->unanswered_since != HM_NEVER) {
                vip->unanswered_since = hm_module_now(ctx);
            }
        } else if (!vip->is_claimed && memcmp(mac, vip->link.mac, sizeof received.mac) != 0 &&
                   /* the previous holder may claim it until its lifetime expires */
                   hm_module_now(ctx) + ANNOUNCE_MS >= vip->announce_end + LIFETIME_S * 1000) {
            if (hm_vip_is_own_mac(mac)) { /* another local NIC may send ARP for the VIP */
                return; /* the lookup is slow, so other packets wait for the next call */
            }
            hm_module_log(ctx, HM_LOG_WARN, "vip is claimed by another machine", "addr=%s mac=%s",
                          vip->text, text);
            vip->is_claimed = true;
            vip->claimed_at = hm_module_now(ctx);
            memcpy(vip->claimed_by, text, sizeof text);
            hm_vip_broadcast(vips->fds, &vip->link, &vip->addr, HM_VIP_CLAIM);
        }
    }
}

/* ---- shutdown ---- */

struct service_search {
    struct hm_module_ctx *ctx;
    struct hm_addr addr;
    bool is_found;
};

/* Checks whether a local process listens on the VIP, at one of the service's ports. */
static void visit_instance(void *context, const struct hm_module_instance *instance)
{
    struct service_search *search = context;
    search->addr.port = instance->addr->port;
    if (!search->is_found && hm_name_equal_nocase(instance->host, hm_module_name(search->ctx))) {
        (void)hm_module_io(search->ctx)->listening(&search->addr, 1, &search->is_found);
    }
}

void hm_vip_release(struct hm_module_ctx *ctx, struct hm_vip *vip)
{
    struct hm_vips *vips = hm_module_state(ctx);
    uint32_t grace_s = (uint32_t)(hm_module_restart_grace(ctx) / 1000);
    struct service_search search = {ctx, vip->addr, false};
    struct hm_vip_ranking ranking =
        hm_vip_rank_hosts(ctx, &vip->addr, &vip->service, &vips->own, UINT64_MAX);
    if (grace_s && (ranking.passes || !ranking.first.size)) {
        hm_module_instances(ctx, &vip->service, visit_instance, &search);
    }
    if (search.is_found) {
        (void)hm_vip_set(vip->link.index, &vip->addr, grace_s);
    } else {
        hm_vip_remove_address(&vips->closer, &vip->addr);
        hm_vip_broadcast(vips->fds, &vip->link, &vip->addr, HM_VIP_LEAVES);
    }
}
