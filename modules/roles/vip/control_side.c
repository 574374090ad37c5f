/* The control side of the vip role: who may change a VIP's record, and VIPs without a holder. */
#include "modules/roles/vip/vip.h"
#include <hivemind/sites.h>

#include <hivemind/control.h>
#include <hivemind/dns_records.h>

/* A node may delete a VIP record, set the holder to itself or to nobody, or rewrite the record
 * unchanged, which makes the holder run its command again. */
static bool is_change_allowed(const struct hm_module_member *writer,
                              const struct hm_module_change *change,
                              const struct hm_module_record *old)
{
    struct hm_floating_address vip;
    if (!change->present || (old && hm_bytes_equal(old->value, change->value))) {
        return true;
    }
    return hm_floating_address_decode(change->value, &vip) &&
           (hm_name_equal_nocase(&vip.holder, &writer->name) ||
            hm_name_is(&vip.holder, HM_FLOATING_UNASSIGNED));
}

static void describe_vip(struct hm_bytes, struct hm_bytes value, struct hm_buf *out)
{
    struct hm_floating_address vip;
    if (!hm_floating_address_decode(value, &vip)) {
        return;
    }
    if (hm_name_is(&vip.holder, HM_FLOATING_UNASSIGNED)) {
        hm_buf_printf(out, "of service %s has no holder", vip.service.text);
    } else {
        hm_buf_printf(out, "of service %s is held by %s", vip.service.text, vip.holder.text);
    }
}

static void describe_dns_record(struct hm_bytes, struct hm_bytes value, struct hm_buf *out)
{
    if (value.size == 0 || value.data[0] != HM_DNS_RECORD_VHOST_ADDRESS) {
        return;
    }
    struct hm_bytes zone = {value.data + 1, value.size - 1};
    if (zone.size == 0) {
        hm_buf_append_text(out, "is the address of the virtual hosts in all zones");
    } else if (hm_utf8_is_plain(zone)) {
        hm_buf_printf(out, "is the address of the virtual hosts in %.*s", HM_TEXT(zone));
    }
}

static const struct hm_scope_rules scopes[] = {
    {.name = HM_VIP_SCOPE,
     .records_max = 2 * HM_VIPS_MAX,
     .is_owned = is_change_allowed,
     .describe = describe_vip},
    {.name = "vip" HM_DNS_SCOPE_SUFFIX,
     .records_max = 2 * HM_VIPS_MAX,
     .describe = describe_dns_record},
    {0},
};

/* Counts the hosts of a VIP's service: all of them, those with the vip role, and the healthy
 * hosts among those. */
struct hosts {
    const struct hm_module_ctx *ctx;
    const struct hm_name *holder; /* holder of the VIP */
    bool has_holder;
    size_t all;
    size_t with_role;
    size_t healthy;
    struct hm_name last_healthy;
};

static void count_instance(void *context, const struct hm_module_instance *instance)
{
    struct hosts *hosts = context;
    struct hm_name host = hm_name_lower(instance->host);
    bool has_role = hm_role_has_member(hosts->ctx, "vip", &host);
    hosts->has_holder |= hm_name_equal(&host, hosts->holder);
    hosts->all++;
    hosts->with_role += has_role;
    if (has_role && instance->served && instance->healthy) {
        hosts->healthy++;
        hosts->last_healthy = host;
    }
}

/* Reports VIPs that have no holder, or will be lost when the holder's machine restarts. There
 * may be no vip node left to report this. */
static void report_lost_vips(struct hm_module_ctx *ctx)
{
    const struct hm_module_record *record;
    size_t cursor = 0;
    while (hm_module_has_state(ctx) && (record = hm_role_next_record(ctx, HM_VIP_SCOPE, &cursor))) {
        struct hm_floating_address vip;
        struct hosts hosts = {.ctx = ctx, .holder = &vip.holder};
        char key[HM_ADDR_TEXT_BYTES + 16];
        if (!hm_floating_address_decode(record->value, &vip)) {
            continue;
        }
        snprintf(key, sizeof key, "failing vip %.*s", HM_TEXT(record->key));
        hm_module_instances(ctx, &vip.service, count_instance, &hosts);
        bool is_held = hm_role_has_member(ctx, "vip", &vip.holder);
        const struct hm_name *host = is_held ? &vip.holder : &hosts.last_healthy;
        if (hm_nginx_is_nonmember(ctx, &vip.service, host)) {
            hm_module_status_field(
                ctx, key,
                "nginx on %s is not a cluster member, and no other host can take over "
                "the VIP; hivemind doctor  # on %s; or add the vip role to another "
                "machine that runs nginx, or undrain such a machine",
                host->text, host->text);
        } else if (hosts.all == 0) {
            hm_module_status_field(
                ctx, key,
                "no machine announces the VIP's service %s; hivemind services %s  # if the service "
                "was renamed, run hivemind vip remove %.*s, and add the VIP for the new name",
                vip.service.text, vip.service.text, HM_TEXT(record->key));
        } else if (is_held) {
            if (!hosts.has_holder && hosts.healthy == 0) {
                hm_module_status_field(
                    ctx, key,
                    "the VIP's holder does not announce service %s, and no healthy host "
                    "of the service has the vip role; hivemind role add vip  # on a "
                    "host of %s, or undrain a host that has the role",
                    vip.service.text, vip.service.text);
            }
        } else if (hosts.healthy) {
            hm_module_status_field(
                ctx, key,
                "no host holds the VIP: no healthy host of service %s has an interface "
                "in the VIP's network; # if the hosts have moved to another network, "
                "run: hivemind vip remove %.*s",
                vip.service.text, HM_TEXT(record->key));
        } else {
            hm_module_status_field(ctx, key,
                                   hosts.with_role
                                       ? "no host holds the VIP: service %s is not healthy on "
                                         "any host that has the vip role; hivemind services %s"
                                       : "no host holds the VIP: no host of service %s has the "
                                         "vip role; hivemind role add vip  # on a host of %s",
                                   vip.service.text, vip.service.text);
        }
    }
}

const struct hm_control_hooks hm_vip_control_hooks = {
    .abi = HM_ABI, .role = "vip", .scopes = scopes, .status = report_lost_vips};
