/* VIP failover: ranks the candidate hosts, and decides when to take over from the holder. */
#include "modules/roles/vip/vip.h"

#include <hivemind/availability.h>
#include <hivemind/sites.h>

#define PROBE_INTERVAL_MS 100u /* interval of probes for a suspected holder */
#define UNANSWERED_MS     300u /* time without a reply until the address is free */
/* Number of top-ranked hosts that each get an exclusive time slot to take a VIP. The remaining
 * hosts race, because most of them may not be in the VIP's network. */
#define FIRST_HOSTS 2u
/* Additional delay of a takeover by or from a refusing host. A refusing host waits for the other
 * hosts, because it cannot know whether they are in the VIP's network. A host waits before it
 * displaces a refusing holder, because its own port may be new and about to refuse too. */
#define REFUSAL_WAIT_MS 2000u

/* A host with an instance that is eligible for the VIP. */
struct candidate {
    const struct hm_name *host;
    bool has_vip_role; /* false only for the subject of the ranking */
    bool is_suspect;
    bool refuses; /* all of its eligible instances refuse connections */
};

/* Hosts of a later tier are preferred. The subject tests a new VIP, so it follows the others. */
enum tier {
    TIER_YIELDING_SUBJECT,
    TIER_YIELDING,
    TIER_SUBJECT,
    TIER_SUSPECT,
    TIER_HOLDS_ANOTHER,
    TIER_FREE,
    TIER_COUNT
};

/* A ranking in progress. The consumer records are read once, because a service can have thousands
 * of instances. */
struct ranking_pass {
    struct hm_vip_ranking ranking;
    struct hm_bytes *vip_members; /* sorted names of the live members with the vip role */
    size_t vip_member_count;
    struct hm_addr *nginx_members; /* sorted addresses of the live members with the nginx role */
    size_t nginx_member_count;
    struct candidate *candidates;
    size_t candidate_count;
};

static void read_members(struct ranking_pass *pass)
{
    const struct hm_records *records = hm_module_records(pass->ranking.ctx);
    const struct hm_name scope = hm_name_of(HM_SCOPE_CONSUMERS);
    const struct hm_module_record *record;
    struct hm_addr addr;
    for (size_t at = hm_module_records_after(records, &scope, (struct hm_bytes){0});
         (record = hm_module_record_at(records, &scope, at)); at++) {
        if (hm_consumer_is_live(record, "vip")) {
            HM_APPEND(pass->vip_members, pass->vip_member_count) = record->key;
        }
        if (hm_consumer_has_role(record, HM_NGINX_ROLE, &addr) && !hm_addr_is_none(&addr)) {
            HM_APPEND(pass->nginx_members, pass->nginx_member_count) = addr;
        }
    }
    HM_SORT(pass->nginx_members, pass->nginx_member_count, hm_addr_compare_ip);
}

static bool has_vip_role(const struct ranking_pass *pass, const struct hm_name *host)
{
    struct hm_bytes name = hm_name_bytes(host);
    size_t index =
        HM_SEARCH(pass->vip_member_count, at, hm_bytes_compare(pass->vip_members[at], name) < 0);
    return index < pass->vip_member_count && hm_bytes_equal(pass->vip_members[index], name);
}

/* Rates an nginx instance for serving virtual hosts, whose clients connect to port 80. */
static unsigned fitness_of(const struct ranking_pass *pass, const struct hm_addr *nginx)
{
    const struct hm_addr *members = pass->nginx_members;
    size_t index =
        HM_SEARCH(pass->nginx_member_count, at, hm_addr_compare_ip(&members[at], nginx) < 0);
    bool is_member = index < pass->nginx_member_count && hm_addr_same_ip(&members[index], nginx);
    return (is_member ? HM_VIP_IS_MEMBER : 0u) |
           (nginx->port == HM_SITES_PORT ? HM_VIP_AT_PORT_80 : 0u);
}

/* Finds the best fitness. A drained nginx member yields its VIP to any other member, but not to
 * an nginx instance that is not a member. */
static void visit_fitness(void *context, const struct hm_module_instance *instance)
{
    struct ranking_pass *pass = context;
    struct hm_vip_ranking *ranking = &pass->ranking;
    unsigned fitness = instance->healthy ? fitness_of(pass, instance->addr) : 0;
    ranking->fitness =
        hm_max(ranking->fitness, instance->served ? fitness : fitness & HM_VIP_IS_MEMBER);
}

static void visit_instance(void *context, const struct hm_module_instance *instance)
{
    struct ranking_pass *pass = context;
    struct hm_vip_ranking *ranking = &pass->ranking;
    unsigned fitness = ranking->fitness ? fitness_of(pass, instance->addr) : 0;
    if (fitness < ranking->fitness) {
        ranking->is_outside |= ranking->fitness & ~fitness & HM_VIP_IS_MEMBER &&
                               hm_name_equal_nocase(instance->host, ranking->host);
        return;
    }
    struct hm_name host = hm_name_lower(instance->host);
    bool can_have = has_vip_role(pass, &host);
    bool is_subject = hm_name_equal(&host, ranking->host);
    if (!(can_have || is_subject) || !instance->served || !instance->healthy) {
        return;
    }
    bool refuses = hm_module_instance_refuses(instance);
    size_t count = pass->candidate_count;
    if (count && hm_name_equal_nocase(pass->candidates[count - 1].host, &host)) {
        pass->candidates[count - 1].refuses &= refuses;
    } else {
        HM_APPEND(pass->candidates, pass->candidate_count) =
            (struct candidate){instance->host, can_have, instance->suspect, refuses};
    }
}

/* A backup instance can hold a VIP like any other instance. */
static bool replaces_refusing(const struct candidate *candidate)
{
    return candidate->has_vip_role && !candidate->is_suspect && !candidate->refuses;
}

static bool holds_another(struct hm_module_ctx *ctx, const struct hm_name *service,
                          const struct hm_name *host)
{
    const struct hm_vips *vips = hm_module_state(ctx);
    return HM_FIND(vips->items, vips->count, vip,
                   hm_name_equal(&vip->holder, host) && hm_name_equal(&vip->service, service));
}

/* `yields`: the candidate refuses connections, and another host replaces it. */
static void rank_candidate(struct hm_vip_ranking *ranking, const struct hm_name *service,
                           const struct candidate *candidate, bool yields)
{
    struct hm_name host = hm_name_lower(candidate->host);
    enum tier tier = TIER_FREE;
    if (hm_name_equal(&host, ranking->host)) {
        tier = yields ? TIER_YIELDING_SUBJECT : TIER_SUBJECT;
        ranking->passes = candidate->has_vip_role;
        ranking->is_suspect = candidate->is_suspect || !candidate->has_vip_role;
        ranking->yields = yields;
        ranking->replaces_refusing = replaces_refusing(candidate);
    } else if (yields) {
        tier = TIER_YIELDING;
    } else if (candidate->is_suspect) {
        tier = TIER_SUSPECT;
    } else if (holds_another(ranking->ctx, service, &host)) {
        tier = TIER_HOLDS_ANOTHER;
    }
    if (!candidate->has_vip_role) {
        return;
    }
    uint64_t score = hm_hash(ranking->seed, hm_name_bytes(&host));
    uint64_t rank = 1 + score / TIER_COUNT + tier * (UINT64_MAX / TIER_COUNT);
    if (rank < ranking->rank_limit && rank >= ranking->rank) {
        ranking->first = host;
        ranking->rank = rank;
    }
    if (!candidate->is_suspect && !yields &&
        score > hm_hash(ranking->seed, hm_name_bytes(ranking->host))) {
        ranking->before++;
    }
}

struct hm_vip_ranking hm_vip_rank_hosts(struct hm_module_ctx *ctx, const struct hm_addr *vip,
                                        const struct hm_name *service, const struct hm_name *host,
                                        uint64_t below)
{
    struct hm_bytes ip = {vip->ip, sizeof vip->ip};
    struct ranking_pass pass = {
        .ranking = {.ctx = ctx, .seed = hm_hash(0, ip), .host = host, .rank_limit = below}};
    read_members(&pass);
    if (hm_name_is(service, HM_SITES_SERVICE)) {
        hm_module_instances(ctx, service, visit_fitness, &pass);
    }
    hm_module_instances(ctx, service, visit_instance, &pass);
    bool has_replacement =
        HM_FIND(pass.candidates, pass.candidate_count, one, replaces_refusing(one));
    HM_EACH(pass.candidates, pass.candidate_count, candidate) {
        rank_candidate(&pass.ranking, service, candidate, has_replacement && candidate->refuses);
    }
    hm_free(pass.candidates);
    hm_free(pass.vip_members);
    hm_free(pass.nginx_members);
    return pass.ranking;
}

/* Probes the network for a VIP's holder. Checks the control plane first, because this node may
 * be the partitioned one. Returns true if no machine has claimed the address for UNANSWERED_MS. */
static bool is_unanswered(struct hm_module_ctx *ctx, struct hm_vip *vip, hm_ms now)
{
    const struct hm_vips *vips = hm_module_state(ctx);
    struct hm_vip_link link;
    if (vip->unanswered_since == HM_NEVER) {
        if (!vip->write) {
            hm_vip_write_record(ctx, vip, NULL);
        }
        return false;
    }
    if (now > vip->probed_at + 2 * PROBE_INTERVAL_MS) { /* this process was stalled */
        vip->unanswered_since = now;
    }
    vip->probed_at = now;
    if (hm_vip_find_link(&vip->addr, false, &link)) {
        vip->probed_on = link.index;
        hm_vip_broadcast(vips->fds, &link, &vip->addr, HM_VIP_PROBE);
    }
    return now >= vip->unanswered_since + UNANSWERED_MS;
}

/* Higher-ranked hosts get a head start. The cluster needs more than a second to remove a failed
 * machine, so a suspected holder loses the VIP as soon as the address stops responding. */
hm_ms hm_vip_stand_by(struct hm_module_ctx *ctx, struct hm_vip *vip, hm_ms now)
{
    const struct hm_vips *vips = hm_module_state(ctx);
    struct hm_vip_link link;
    hm_ms probe_at = HM_NEVER;
    if (!vip->token) {
        struct hm_vip_ranking own =
            hm_vip_rank_hosts(ctx, &vip->addr, &vip->service, &vips->own, 0);
        struct hm_vip_ranking holder =
            hm_vip_rank_hosts(ctx, &vip->addr, &vip->service, &vip->holder, 0);
        bool can_take_over = own.passes && !vips->lacks_capabilities;
        bool is_free = can_take_over && !holder.passes;
        if (can_take_over && (holder.is_suspect || now < vip->leaves_until) && !vips->command) {
            is_free = is_unanswered(ctx, vip, now);
            probe_at = now + PROBE_INTERVAL_MS;
        } else {
            vip->unanswered_since = HM_NEVER;
        }
        bool displaces = !is_free && can_take_over && own.replaces_refusing && holder.yields;
        hm_ms delay = hm_min(own.before, FIRST_HOSTS) * HM_VIP_NEXT_MS;
        if (own.yields || displaces) {
            delay += REFUSAL_WAIT_MS;
        }
        vip->takeover_at = is_free || displaces ? hm_min(vip->takeover_at, now + delay) : HM_NEVER;
    }
    if (now < vip->takeover_at) {
        return hm_min(vip->takeover_at, probe_at);
    }
    if (!vip->index && vip->is_claimed && hm_vip_find_link(&vip->addr, false, &link)) {
        vip->is_claimed = false;
        vip->probed_at = now;
        vip->takeover_at = now + HM_VIP_PROBE_MS;
        hm_vip_broadcast(vips->fds, &link, &vip->addr, HM_VIP_PROBE);
        return vip->takeover_at;
    }
    if (!vip->write && hm_vip_find_link(&vip->addr, vips->command, &link)) {
        hm_vip_write_record(ctx, vip, vips->own.text);
    }
    return now + HM_VIP_NEXT_MS;
}
