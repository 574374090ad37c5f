/* VIP failover: ranks the candidate hosts, and decides when to take over from the holder. */
#include "core/base/hash.h"
#include "core/roles/nginx_members.h"
#include "modules/vip/vip.h"

#define ASK_MS    100u /* interval of probes for a suspected holder */
#define SILENT_MS 300u /* time without a reply until the address is free */
/* Number of top-ranked hosts that each get an exclusive time slot to take a VIP. The remaining
 * hosts race, because most of them may not be in the VIP's network. */
#define FIRST_HOSTS 2u

/* Rates an nginx instance for serving virtual hosts, whose clients connect to port 80. */
static unsigned fitness_of(const struct hm_module_ctx *ctx, const struct hm_addr *nginx)
{
    return (hm_nginx_is_member_at(ctx, nginx) ? HM_VIP_IS_MEMBER : 0u) |
           (nginx->port == HM_SITES_PORT ? HM_VIP_AT_PORT_80 : 0u);
}

/* Finds the best fitness. A drained nginx member yields its VIP to any other member, but not to
 * an nginx instance that is not a member. */
static void see_fitness(void *context, const struct hm_module_instance *instance)
{
    struct hm_vip_standing *standing = context;
    unsigned fitness = instance->healthy ? fitness_of(standing->ctx, instance->addr) : 0;
    standing->fitness =
        hm_max(standing->fitness, instance->served ? fitness : fitness & HM_VIP_IS_MEMBER);
}

static void see_instance(void *context, const struct hm_module_instance *instance)
{
    struct hm_vip_standing *standing = context;
    unsigned fitness = standing->fitness ? fitness_of(standing->ctx, instance->addr) : 0;
    if (fitness < standing->fitness) {
        standing->is_outside |= standing->fitness & ~fitness & HM_VIP_IS_MEMBER &&
                                hm_name_equal_nocase(instance->host, standing->host);
        return;
    }
    const struct hm_vips *vips = hm_module_state(standing->ctx);
    struct hm_name host = hm_name_lower(instance->host);
    uint64_t score = hm_hash(standing->seed, hm_name_bytes(&host));
    if (instance->served && instance->healthy && !hm_name_equal(&host, &standing->last)) {
        bool can_have = hm_role_has_member(standing->ctx, "vip", &host);
        bool is_it = hm_name_equal(&host, standing->host);
        bool has_one = HM_FIND(vips->items, vips->count, vip,
                               hm_name_equal(&vip->holder, &host) &&
                                   hm_name_equal(&vip->service, instance->service));
        uint64_t quarters = instance->suspect ? 0 : has_one ? 1 : 2;
        uint64_t rank = is_it ? 1 : score / 4 + quarters * (UINT64_MAX / 4);
        if (can_have && rank < standing->below && rank >= standing->rank) {
            standing->first = host;
            standing->rank = rank;
        }
        standing->passes |= can_have && is_it;
        standing->is_suspect |= is_it && (instance->suspect || !can_have);
        standing->before += can_have && !instance->suspect &&
                            score > hm_hash(standing->seed, hm_name_bytes(standing->host));
        standing->last = host;
    }
}

struct hm_vip_standing hm_vip_stand(struct hm_module_ctx *ctx, const struct hm_addr *vip,
                                    const struct hm_name *service, const struct hm_name *host,
                                    uint64_t below)
{
    struct hm_bytes ip = {vip->ip, sizeof vip->ip};
    struct hm_vip_standing standing = {
        .ctx = ctx, .seed = hm_hash(0, ip), .host = host, .below = below};
    if (hm_name_is(service, HM_SITES_SERVICE)) {
        hm_module_instances(ctx, service, see_fitness, &standing);
    }
    hm_module_instances(ctx, service, see_instance, &standing);
    return standing;
}

/* Probes the network for a VIP's holder. Checks the control plane first, because this node may
 * be the partitioned one. Returns true if no machine has claimed the address for SILENT_MS. */
static bool is_silent(struct hm_module_ctx *ctx, struct hm_vip *vip, hm_ms now)
{
    const struct hm_vips *vips = hm_module_state(ctx);
    struct hm_vip_link link;
    if (vip->silent_at == HM_NEVER) {
        if (!vip->write) {
            hm_vip_write_record(ctx, vip, NULL);
        }
        return false;
    }
    if (now > vip->asked_at + 2 * ASK_MS) { /* this process was stalled */
        vip->silent_at = now;
    }
    vip->asked_at = now;
    if (hm_vip_find_link(&vip->addr, false, &link)) {
        vip->asked_on = link.index;
        hm_vip_broadcast(vips->fds, &link, &vip->addr, HM_VIP_WHO);
    }
    return now >= vip->silent_at + SILENT_MS;
}

/* Higher-ranked hosts get a head start. The cluster needs more than a second to remove a failed
 * machine, so a suspected holder loses the VIP as soon as the address stops responding. */
hm_ms hm_vip_stand_by(struct hm_module_ctx *ctx, struct hm_vip *vip, hm_ms now)
{
    const struct hm_vips *vips = hm_module_state(ctx);
    struct hm_vip_link link;
    hm_ms ask_at = HM_NEVER;
    if (!vip->token) {
        struct hm_vip_standing own = hm_vip_stand(ctx, &vip->addr, &vip->service, &vips->own, 0);
        struct hm_vip_standing holder =
            hm_vip_stand(ctx, &vip->addr, &vip->service, &vip->holder, 0);
        bool can_take = own.passes && !vips->is_barred;
        bool is_free = can_take && !holder.passes;
        if (can_take && (holder.is_suspect || now < vip->leaves_until) && !vips->command) {
            is_free = is_silent(ctx, vip, now);
            ask_at = now + ASK_MS;
        } else {
            vip->silent_at = HM_NEVER;
        }
        vip->take_at =
            is_free ? hm_min(vip->take_at, now + hm_min(own.before, FIRST_HOSTS) * HM_VIP_NEXT_MS)
                    : HM_NEVER;
    }
    if (now < vip->take_at) {
        return hm_min(vip->take_at, ask_at);
    }
    if (!vip->index && vip->is_claimed && hm_vip_find_link(&vip->addr, false, &link)) {
        vip->is_claimed = false;
        vip->asked_at = now;
        vip->take_at = now + HM_VIP_PROBE_MS;
        hm_vip_broadcast(vips->fds, &link, &vip->addr, HM_VIP_WHO);
        return vip->take_at;
    }
    if (!vip->write && hm_vip_find_link(&vip->addr, vips->command, &link)) {
        hm_vip_write_record(ctx, vip, vips->own.text);
    }
    return now + HM_VIP_NEXT_MS;
}
