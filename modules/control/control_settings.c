/* The `control` role. The core implements the replicated log; this module defines the role's
 * configuration, and reports roles that have no node left to report for them. */
#include "core/roles/nginx_members.h"
#include "modules/modules.h"
#include "modules/vip/vip.h"

static const struct hm_conf_key keys[] = {
    {"bootstrap", HM_CONF_FLAG, .fallback = "no",
     .help = "allow this node to bootstrap a cluster when its data directory is empty and a "
             "majority of the control nodes in `join` is reachable (immediately if `join` is not "
             "set); can be set on all control nodes, which then agree on one cluster"},
    {"root_key", HM_CONF_PATH,
     .help = "file with the private root key, from `hivemind keygen --cluster DIR`; a node with "
             "this key needs no token. Default: the node fetches the key from a control node when "
             "it is promoted, and stores it in its data directory"},
    {"voters", HM_CONF_INTEGER, .fallback = "3", .min = 1, .max = 15,
     .help = "number of voting control nodes; must be odd. Additional control nodes are learners, "
             "which replace voters that are removed"},
    {"removal_brake", HM_CONF_DURATION, .fallback = "30s", .min = 1000, .max = 3600000,
     .help = "how long the instances of failed hosts stay in DNS, marked as suspect, when three or "
             "more hosts that run more than half of a service fail within 10 s; the leader's "
             "setting applies"},
};

static const struct hm_conf_schema schema = {keys, sizeof keys / sizeof *keys,
                                             "The control plane, which commits changes by quorum."};

static void check_control(const struct hm_conf_node *section, const struct hm_conf_node *,
                          struct hm_conf_errors *errors)
{
    const struct hm_conf_node *voters = section ? hm_conf_get(section, "voters") : NULL;
    if (voters && voters->integer % 2 == 0) {
        hm_conf_error(errors, &voters->origin,
                      "voters is %d, but must be an odd number: an even number tolerates no more "
                      "failures than the next lower odd number",
                      (int)voters->integer);
    }
}

/* Counts the hosts of a VIP's service: all of them, those with the vip role, and the healthy
 * hosts among those. */
struct hosts {
    const struct hm_module_ctx *ctx;
    const struct hm_name *holder; /* of the VIP */
    bool has_holder;
    size_t all;
    size_t with_role;
    size_t healthy;
    struct hm_name last_healthy;
};

static void see_instance(void *context, const struct hm_module_instance *instance)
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
static void tell_lost_vips(struct hm_module_ctx *ctx)
{
    const struct hm_module_record *record;
    size_t place = 0;
    while (hm_module_has_state(ctx) && (record = hm_role_next_record(ctx, HM_VIP_SCOPE, &place))) {
        struct hm_floating_address vip;
        struct hosts hosts = {.ctx = ctx, .holder = &vip.holder};
        char key[HM_ADDR_TEXT_BYTES + 16];
        if (!hm_floating_address_decode(record->value, &vip)) {
            continue;
        }
        snprintf(key, sizeof key, "failing vip %.*s", HM_TEXT(record->key));
        hm_module_instances(ctx, &vip.service, see_instance, &hosts);
        bool is_held = hm_role_has_member(ctx, "vip", &vip.holder);
        const struct hm_name *host = is_held ? &vip.holder : &hosts.last_healthy;
        if (hm_nginx_is_outside(ctx, &vip.service, host)) {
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

static bool has_nobody(const struct hm_module_ctx *ctx, const char *role)
{
    const struct hm_module_member *member;
    bool nobody = hm_module_has_state(ctx);
    for (size_t cursor = 0; nobody && (member = hm_module_next_member(ctx, &cursor));) {
        nobody = !hm_module_member_has_role(member, role);
    }
    return nobody;
}

static bool has_dataset(const struct hm_module_ctx *ctx)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_module_record *record;
    struct hm_message message;
    for (size_t place = 0; (record = hm_role_next_record(ctx, HM_STORE_SCOPE, &place));) {
        if (hm_message_decode_only(record->value, HM_MSG_dataset, &arena, &message) == HM_OK &&
            message.dataset.id) {
            return true;
        }
    }
    return false;
}

/* Reports a dc or store role that has data but no node, for example after a restore. */
static void tell_lost_roles(struct hm_module_ctx *ctx)
{
    size_t first = 0;
    if (has_nobody(ctx, "dc") && hm_role_next_record(ctx, HM_GIP_SCOPE, &first)) {
        hm_module_status_field(
            ctx, "failing role dc",
            "no node has the dc role, so GIPs keep their last addresses and cannot fail over; "
            "hivemind role add dc  # on a machine whose configuration has a `dc` section");
    }
    if (has_nobody(ctx, HM_STORE_ROLE) && has_dataset(ctx)) {
        hm_module_status_field(
            ctx, "failing role store",
            "no running node has the store role, so datasets cannot be read; hivemind "
            "role add store  # on a machine that still has the dataset files. If all "
            "such machines are lost or revoked, see hivemind help datasets");
    }
    tell_lost_vips(ctx);
}

static const char *const performs[] = {"control", NULL};

const struct hm_module hm_control_module = {
    .abi = HM_MODULE_ABI,
    .kind = HM_MODULE_ROLE,
    .name = "control",
    .performs = performs,
    .schema = &schema,
    .check = check_control,
    .status = tell_lost_roles,
};
