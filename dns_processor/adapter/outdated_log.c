/* Limits the harm that the outdated log of a control node can do to DNS clients. The server keeps
 * answering and following the hosts, but with short TTLs.
 *
 * A failed disk can stop the log for weeks, while the cluster commits further changes. The server
 * then answers SERVFAIL, so that resolvers try another server, but only for the zones that a
 * *substitute* serves: a peer that has been ahead of the stopped log for BLOCKED_MS. No peer is
 * ahead of the most recent server, so that server always answers. */
#include "core/private_api/log_state_calls.h"
#include "dns_processor/adapter/catalog_sync.h"
#include "dns_processor/role/peers.h"
#include "dns_processor/role/zones/zone_servers.h"

#include <hivemind/dns_requests.h>

constexpr hm_ms POLL_MS = 1000;
constexpr hm_ms BLOCKED_MS = 10'000;
constexpr uint32_t REPLY_WAIT_MS = 2000;
constexpr hm_ms REPLY_VALID_MS = 4000; /* tolerates one lost request */

struct peer {
    struct hm_id id;
    struct hm_name name; /* in lower case */
    uint64_t request;    /* the pending request; 0: none */
    /* The peer has served a later index than this node since `ahead_since`. Without another reply,
     * that knowledge expires at `ahead_until`. */
    hm_ms ahead_since;
    hm_ms ahead_until;
    bool is_substitute;
};

struct hm_dns_outdated_log {
    hm_ms poll_at;
    bool limits_ttls;   /* the newest answer map has short TTLs because of the log */
    uint64_t index;     /* this node's index when `peers` was filled */
    struct peer *peers; /* empty while the disk works */
    size_t peer_count;
};

static const struct peer *find_substitute(const struct hm_dns_outdated_log *log)
{
    return HM_FIND(log->peers, log->peer_count, peer, peer->is_substitute);
}

static void forget_peers(struct hm_dns *dns)
{
    struct hm_dns_outdated_log *log = dns->outdated_log;
    hm_free(log->peers);
    log->peers = nullptr;
    log->peer_count = 0;
}

static void list_peers(struct hm_dns *dns)
{
    struct hm_dns_outdated_log *log = dns->outdated_log;
    const struct hm_module_member *member;
    log->index = hm_module_index(dns->ctx);
    for (size_t cursor = 0; (member = hm_module_next_member(dns->ctx, &cursor));) {
        if (hm_dns_is_peer(dns, member)) {
            HM_APPEND(log->peers, log->peer_count) =
                (struct peer){.id = member->id, .name = hm_name_lower(&member->name)};
        }
    }
}

/* Asks whether the peer's answers include an event that this node lacks. */
static void query_peer(struct hm_dns *dns, struct peer *peer)
{
    HM_LOCAL(hm_buf, body);
    hm_buf_printf(&body, "%llu", (unsigned long long)dns->outdated_log->index + 1);
    const struct hm_outgoing_request request = {.role = HM_DNS_ROLE,
                                                .node = peer->id,
                                                .number = HM_DNS_REQUEST_SERVED,
                                                .body = hm_buf_view(&body),
                                                .timeout_ms = REPLY_WAIT_MS};
    if (hm_module_request(dns->ctx, &request, &peer->request) != HM_OK) {
        peer->request = 0;
    }
}

static bool handle_reply(struct hm_dns *dns, uint64_t request_id, const struct hm_reply *reply)
{
    struct hm_dns_outdated_log *log = dns->outdated_log;
    struct peer *peer = HM_FIND(log->peers, log->peer_count, one, one->request == request_id);
    if (!peer) {
        return false;
    }
    peer->request = 0;
    if (reply->status == HM_OK) {
        hm_ms now = hm_module_now(dns->ctx);
        if (now >= peer->ahead_until) {
            peer->ahead_since = now;
        }
        peer->ahead_until = now + REPLY_VALID_MS;
    }
    return true;
}

/* Returns true if the set of substitutes has changed. */
static bool update_substitutes(struct hm_dns *dns, bool has_failed_disk, hm_ms now)
{
    struct hm_dns_outdated_log *log = dns->outdated_log;
    bool has_changed = false;
    if (!has_failed_disk || log->index != hm_module_index(dns->ctx)) {
        has_changed = find_substitute(log) != nullptr;
        forget_peers(dns);
    }
    if (has_failed_disk && log->peer_count == 0) {
        list_peers(dns);
    }
    HM_EACH(log->peers, log->peer_count, peer) {
        bool is_substitute = now < peer->ahead_until && now >= peer->ahead_since + BLOCKED_MS;
        has_changed |= is_substitute != peer->is_substitute;
        peer->is_substitute = is_substitute;
        if (!peer->request) {
            query_peer(dns, peer);
        }
    }
    return has_changed;
}

static bool has_substitute(const struct hm_dns *dns, const char *zone)
{
    const struct hm_dns_outdated_log *log = dns->outdated_log;
    HM_LOCAL(hm_arena, arena);
    return HM_FIND(
        log->peers, log->peer_count, peer,
        peer->is_substitute &&
            hm_dns_record_find(hm_module_records(dns->ctx), HM_DNS_SCOPE_NAMED,
                               hm_dns_zone_key(&arena, zone, hm_name_bytes(&peer->name))));
}

static void restrict_zones(struct hm_dns *dns, struct hm_dns_zone_config *configs)
{
    dns->outdated_log->limits_ttls = hm_module_log_state(dns->ctx).is_outdated;
    if (dns->outdated_log->limits_ttls) {
        dns->synthesis.max_ttl = HM_DNS_STALE_TTL_S;
    }
    HM_EACH(configs, dns->zones.count, config) {
        config->pending |= has_substitute(dns, config->name);
    }
}

/* Returns the effect of the log on the answers, or nullptr if there is no effect. */
static const char *describe_effect(const struct hm_dns_outdated_log *log)
{
    if (find_substitute(log)) {
        return "the failed disk blocks new changes, so zones that another DNS server serves "
               "return SERVFAIL";
    }
    return log->limits_ttls ? "TTLs are limited until the log has caught up with a leader"
                            : nullptr;
}

static void poll_log(struct hm_dns *dns, hm_ms now)
{
    struct hm_dns_outdated_log *log = dns->outdated_log;
    const struct hm_module_log_state state = hm_module_log_state(dns->ctx);
    log->poll_at = state.exists ? now + POLL_MS : HM_NEVER;
    bool has_changed = update_substitutes(dns, state.has_failed_disk, now);
    if (!dns->complete || (!has_changed && state.is_outdated == log->limits_ttls)) {
        return;
    }
    hm_dns_catalog_sync_zones(dns, true);
    const char *effect = describe_effect(log);
    if (effect) {
        hm_module_log(dns->ctx, HM_LOG_WARN, "zones may be outdated", "consequence=\"%s\"", effect);
    } else {
        hm_module_log(dns->ctx, HM_LOG_INFO, "zones up to date again", "serial=%u", dns->serial);
    }
}

static hm_ms next_poll(const struct hm_dns *dns)
{
    return dns->outdated_log->poll_at;
}

static void report_effect(struct hm_dns *dns)
{
    const char *effect = describe_effect(dns->outdated_log);
    if (dns->complete && effect) {
        hm_module_status_field(dns->ctx, "dns.outdated", "%s", effect);
    }
}

const struct hm_dns_subsystem hm_dns_subsystem_outdated_log = {
    .keeps = HM_DNS_STATE(outdated_log),
    .answered = handle_reply,
    .tick = poll_log,
    .deadline = next_poll,
    .configure_zones = restrict_zones,
    .status = report_effect,
    .fini = forget_peers,
};
