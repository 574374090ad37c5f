/* The vip role: virtual IP addresses that fail over between the healthy hosts of a service. The
 * host in a VIP's record assigns the address. A host takes over with a conditional write of that
 * record. See docs/explanation/virtual-ips.md. */
#include "modules/roles/vip/vip.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define CLAIM_MS   10000u /* how long the status reports a conflicting claim */
#define RESTORE_MS 5000u  /* time to wait at startup until a killed node's addresses expire */

/* Keeps holding the VIPs that the machine still has after a restart without a quorum. Otherwise
 * they would expire, and no other host could take them over. */
static hm_ms hold_restored(struct hm_module_ctx *ctx, struct hm_vip *vip, hm_ms now)
{
    const struct hm_vips *vips = hm_module_state(ctx);
    const struct hm_module_record *record =
        hm_role_record(ctx, HM_VIP_SCOPE, hm_bytes_of_text(vip->text));
    struct hm_floating_address last;
    struct hm_vip_link link;
    if (vip->index != HM_VIP_RESTORED || vip->holder.size || now < vip->renew_at) {
        return vip->index == HM_VIP_RESTORED && !vip->holder.size ? vip->renew_at : HM_NEVER;
    }
    vip->renew_at = HM_NEVER;
    if (record && hm_floating_address_decode(record->value, &last) &&
        hm_name_equal(&last.holder, &vips->own) &&
        hm_vip_find_link(&vip->addr, vips->command, &link) && link.assigned_index) {
        vip->service = last.service;
        vip->holder = last.holder;
    }
    return HM_NEVER;
}

static void on_tick(struct hm_module_ctx *ctx, hm_ms now)
{
    struct hm_vips *vips = hm_module_state(ctx);
    hm_ms next = HM_NEVER;
    hm_vip_on_claims(ctx, 0); /* first process claims that arrived during a stall */
    bool has_state =
        hm_module_has_state(ctx) && !hm_module_state_as_of(ctx); /* saved state may be stale */
    if (has_state) {
        hm_vip_follow_records(ctx);
    }
    for (size_t i = 0; i < vips->count && !has_state; i++) {
        next = hm_min(next, hold_restored(ctx, &vips->items[i], now));
    }
    HM_EACH(vips->items, vips->count, vip) {
        bool is_own = hm_name_equal(&vip->holder, &vips->own);
        next = hm_min(next, is_own ? hm_vip_hold(ctx, vip, now) : hm_vip_stand_by(ctx, vip, now));
        next = hm_min(next, is_own ? HM_NEVER : hm_vip_await_command(ctx, vip, now));
    }
    hm_module_wake(ctx, hm_min(next, hm_vip_reply_when_applied(ctx, now)));
}

static void on_written(struct hm_module_ctx *ctx, uint64_t write, const struct hm_reply *result)
{
    struct hm_vips *vips = hm_module_state(ctx);
    if (vips->sites_write == write) {
        const char *reason = hm_status_text(result->status);
        if (result->status == HM_DENIED) {
            reason = "permission denied: run this command on a machine that has the vip role "
                     "and either the dns or the control role. To add the vip role to a DNS "
                     "server, run `sudo hivemind role add vip` there";
        } else if (result->status == HM_OK && vips->sites_removes) {
            reason = "the address was not a VIP; virtual hosts no longer resolve to it";
        }
        hm_vip_reply(ctx, &vips->sites_token, result->status, "", "%s", reason);
    }
    for (struct hm_vip *vip = vips->items; vip < vips->items + vips->count; vip++) {
        if (vip->write == write && !result->index) { /* otherwise the record is about to change */
            vip->write = 0;
            if (vip->link.index) {
                hm_vip_handle_confirmation(ctx, vip, result->status);
            } else {
                vip->unanswered_since = result->status == HM_OK ? hm_module_now(ctx) : HM_NEVER;
            }
            if (result->status == HM_CONFLICT && vip->token &&
                !hm_vip_has_unreadable_record(ctx, vip)) {
                /* Retry after this delay, or earlier if the new record arrives. */
                vip->takeover_at = hm_module_now(ctx) + HM_VIP_NEXT_MS;
            } else if (result->status != HM_OK) {
                hm_module_reply(ctx, vip->token, result);
                vip->token = 0;
            }
        }
    }
    hm_module_wake(ctx, hm_module_now(ctx));
}

static void on_change(struct hm_module_ctx *ctx, const struct hm_change_note *note)
{
    const struct hm_vips *vips = hm_module_state(ctx);
    bool matters =
        note->kind == HM_CHANGE_ALL ||
        (note->kind == HM_CHANGE_RECORD &&
         (hm_name_is(&note->scope, HM_VIP_SCOPE) || hm_name_is(&note->scope, HM_SCOPE_CONSUMERS)));
    if (matters ||
        (note->kind == HM_CHANGE_SERVICE &&
         HM_FIND(vips->items, vips->count, vip, hm_name_equal(&vip->service, &note->name)))) {
        hm_module_wake(ctx, hm_module_now(ctx)); /* coalesces simultaneous changes */
    }
}

static const struct hm_conf_key keys[] = {
    {"command", HM_CONF_PATH, .absent = "none",
     .help = "program that routes a VIP to this machine in networks that ignore ARP, such as cloud "
             "networks. The program receives the environment variables VIP_ADDRESS, VIP_SERVICE "
             "and VIP_INTERFACE"}};
static const struct hm_conf_schema schema = {
    keys, 1, "Virtual IP addresses that fail over to a healthy host."};

static enum hm_status on_init(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                              const struct hm_conf_node *, struct hm_buf *)
{
    struct hm_vips *vips = hm_module_state(ctx);
    vips->command = section ? hm_conf_text(section, "command") : NULL;
    vips->fds[0] = vips->fds[1] = -1;
    pthread_mutex_init(&vips->closer.lock, NULL);
    return HM_OK;
}

static enum hm_status on_start(struct hm_module_ctx *ctx, struct hm_buf *)
{
    struct hm_vips *vips = hm_module_state(ctx);
    const struct hm_module_io *io = hm_module_io(ctx);
    struct hm_bytes held = hm_module_load_file(ctx, HM_VIP_HELD);
    struct hm_addr addr;
    vips->own = hm_name_lower(hm_module_name(ctx));
    vips->lacks_capabilities = !hm_vip_open_neighbor_sockets(vips->fds, !vips->command);
    for (size_t at = 0; at + sizeof addr <= held.size; at += sizeof addr) {
        memcpy(&addr, held.data + at, sizeof addr);
        struct hm_vip *vip = hm_vip_find_or_add(vips, &addr);
        vip->index = HM_VIP_RESTORED; /* the VIP is released if its record is gone */
        vip->renew_at = hm_module_now(ctx) + RESTORE_MS;
    }
    for (size_t i = 0; i < 2; i++) {
        if (vips->fds[i] >= 0) {
            vips->watches[i] =
                io->watch(io->context, vips->fds[i], HM_WATCH_READ, hm_vip_on_claims, ctx);
        }
    }
    return HM_OK;
}

/* Releases the VIPs, or leaves them assigned for a restart (hm_vip_release). */
static void on_fini(struct hm_module_ctx *ctx)
{
    struct hm_vips *vips = hm_module_state(ctx);
    for (struct hm_vip *vip = vips->items; vip < vips->items + vips->count; vip++) {
        if (vip->link.index && !vip->is_paused) {
            hm_vip_release(ctx, vip);
        }
        hm_module_runner_free(vip->runner);
    }
    for (size_t i = 0; i < 2; i++) {
        if (vips->watches[i]) {
            hm_module_io(ctx)->unwatch(vips->watches[i]);
            close(vips->fds[i]);
        }
    }
    hm_vip_closer_fini(&vips->closer);
    hm_free(vips->items);
}

static void on_status(struct hm_module_ctx *ctx)
{
    const struct hm_vips *vips = hm_module_state(ctx);
    for (const struct hm_vip *vip = vips->items; vip < vips->items + vips->count; vip++) {
        char key[HM_ADDR_TEXT_BYTES + 16];
        struct hm_vip_link link;
        snprintf(key, sizeof key, "failing vip %s", vip->text);
        (void)hm_vip_find_link(&vip->addr, false, &link);
        if (vip->link.index && hm_vip_command_failed(vip)) {
            hm_module_status_field(
                ctx, key,
                "the command %s failed and is being retried; journalctl -u hivemind -g command",
                vips->command);
        } else if (vip->link.index && vip->claimed_at &&
                   hm_module_now(ctx) < vip->claimed_at + CLAIM_MS) {
            hm_module_status_field(
                ctx, key,
                "address conflict with the machine that has the MAC address %s; # "
                "change the address of that machine, or choose a different VIP and run: "
                "hivemind vip remove %s",
                vip->claimed_by, vip->text);
        } else if (!vip->link.index && link.assigned_index) {
            hm_module_status_field(
                ctx, key,
                "the VIP is held by %s, but is also configured on this machine; ip address show to "
                "%s  # delete the address, also from the network configuration files",
                vip->holder.text, vip->text);
        }
    }
    if (vips->command && access(vips->command, X_OK) != 0) { /* report this before a failover */
        hm_module_status_field(ctx, "failing role vip", "this node cannot run %s: %s; ls -l %s",
                               vips->command, strerror(errno), vips->command);
    } else if (vips->lacks_capabilities) { /* includes the fix that `hivemind doctor` prints */
        hm_module_status_field(
            ctx, "failing role vip",
            "the node's process lacks CAP_NET_ADMIN or CAP_NET_RAW; "
            "unit=$(sed -n 's|^0::.*/||p' /proc/%d/cgroup) && "
            "d=/etc/systemd/system/$unit.d && mkdir -p $d && printf '%%s\\n' '[Service]' "
            "'AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW' "
            "'CapabilityBoundingSet=CAP_NET_ADMIN CAP_NET_RAW' "
            "RestrictAddressFamilies=AF_PACKET > $d/vip.conf && "
            "systemctl daemon-reload && systemctl restart $unit",
            (int)getpid());
    }
}

static void on_metrics(struct hm_module_ctx *ctx)
{
    static const struct hm_metric held = {
        "hivemind_vip_held", "Number of VIPs that this node holds", HM_METRIC_GAUGE, 0};
    const struct hm_vips *vips = hm_module_state(ctx);
    uint64_t count = HM_SUM(vips->items, vips->count, vip, vip->link.index && !vip->is_paused);
    hm_module_metric(ctx, &held, NULL, 0, count);
}

static const struct hm_request_type requests[] = {
    {HM_VIP_LIST, "list", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_VIP_ADD, "add", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_VIP_REMOVE, "remove", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_VIP_MOVE, "move", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_VIP_ACQUIRE, "take", HM_SENT_BY_MODULE, HM_ACCESS_COMMAND},
    {HM_VIP_MAP_SITES, "serve virtual hosts", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_VIP_ENDPOINTS, "endpoints", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {0},
};

static const char *const provided_roles[] = {"vip", NULL};

const struct hm_module hm_vip_module = {.abi = HM_MODULE_ABI,
                                        .kind = HM_MODULE_ROLE,
                                        .name = "vip",
                                        .roles = provided_roles,
                                        .feeds = HM_FEEDS_STATE | HM_FEEDS_CACHED,
                                        .schema = &schema,
                                        .state_size = sizeof(struct hm_vips),
                                        .init = on_init,
                                        .start = on_start,
                                        .change = on_change,
                                        .written = on_written,
                                        .tick = on_tick,
                                        .status = on_status,
                                        .fini = on_fini,
                                        .requests = requests,
                                        .role_request = hm_vip_on_request,
                                        .role_reply = hm_vip_on_reply,
                                        .metrics = on_metrics};
