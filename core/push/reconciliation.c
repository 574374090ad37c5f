#include "core/push/reconciliation.h"

#include "core/base/memory.h"
#include "core/service/host_config.h"

#include <stdlib.h>
#include <string.h>

#define BUCKETS          16u        /* buckets per summary; must match the message table */
#define ROUND_MS         1000u      /* interval between two summaries */
#define HOLD_MS          10000u     /* how long a config is buffered for an unknown host */
#define HELD_MAX         1000u      /* maximum number of buffered configs */
#define HELD_BYTES_MAX   (4u << 20) /* maximum total size of the buffered configs */
#define CONFIG_BYTES_MAX (1u << 20)
/* Maximum size of the configs in one message, unless a single config is larger. */
#define DELTAS_BYTES_MAX (256u << 10)
#define FORWARD_MS       20u /* time in which most configs are committed */
#define FORWARD_PEERS    3u
#define PULL_ROUNDS      3u /* peers that are queried after a reload */
#define VERSIONS_MAX     65536u
#define DELTAS_MAX       1024u

void hm_reconcile_init(struct hm_reconcile *reconcile, const struct hm_reconcile_hosts *hosts,
                       uint64_t seed)
{
    *reconcile =
        (struct hm_reconcile){.hosts = *hosts, .round_at = HM_NEVER, .forward_at = HM_NEVER};
    hm_random_init(&reconcile->random, seed);
}

void hm_reconcile_fini(struct hm_reconcile *reconcile)
{
    HM_FREE_ALL(reconcile->held, reconcile->held_count, one, hm_bytes_free(one->state.config));
    hm_free(reconcile->tracked);
    hm_index_fini(&reconcile->tracked_by_id);
    hm_free(reconcile->fresh);
    hm_free(reconcile->peers);
    hm_outbox_fini(&reconcile->outbox);
    *reconcile = (struct hm_reconcile){0};
}

static void plan_round(struct hm_reconcile *reconcile, hm_ms now)
{
    if (reconcile->round_at == HM_NEVER) {
        uint64_t jitter = hm_random_below(&reconcile->random, ROUND_MS / 5);
        reconcile->round_at = now + ROUND_MS * 9 / 10 + jitter;
    }
}

/* ---- the hosts that are compared ---- */

static bool find_host(const struct hm_reconcile *reconcile, const struct hm_id *id,
                      struct hm_reconcile_host *out)
{
    return reconcile->hosts.find(reconcile->hosts.context, id, out);
}

static bool is_compared(const struct hm_reconcile_host *host)
{
    return host->shared && !host->committed;
}

static struct hm_reconcile_tracked_host *find_tracked(const struct hm_reconcile *reconcile,
                                                      const struct hm_id *id)
{
    uint32_t at = HM_INDEX_FIND(&reconcile->tracked_by_id, hm_hash_id(0, id), slot,
                                hm_id_equal(&reconcile->tracked[slot].id, id));
    return at == HM_INDEX_END ? NULL : &reconcile->tracked[at];
}

/* Returns the entry of a host, which is added if necessary. */
static struct hm_reconcile_tracked_host *track_host(struct hm_reconcile *reconcile,
                                                    const struct hm_id *id)
{
    struct hm_reconcile_tracked_host *tracked = find_tracked(reconcile, id);
    if (!tracked) {
        hm_index_add(&reconcile->tracked_by_id, hm_hash_id(0, id),
                     (uint32_t)reconcile->tracked_count);
        tracked = &HM_APPEND(reconcile->tracked, reconcile->tracked_count);
        *tracked = (struct hm_reconcile_tracked_host){.id = *id};
    }
    return tracked;
}

/* Removes an entry. The last entry moves into its slot. */
static void untrack_host(struct hm_reconcile *reconcile, uint32_t slot)
{
    uint32_t last = (uint32_t)--reconcile->tracked_count;
    struct hm_index *index = &reconcile->tracked_by_id;
    hm_index_remove(index, hm_hash_id(0, &reconcile->tracked[slot].id), slot);
    reconcile->tracked[slot] = reconcile->tracked[last];
    hm_index_move(index, hm_hash_id(0, &reconcile->tracked[slot].id), last, slot);
}

/* The hosts that are compared at one moment, with their checksums. */
struct comparison {
    struct hm_reconcile_host *hosts;
    size_t count;
    struct hm_reconcile_bucket parts[BUCKETS];
};

static void comparison_fini(struct comparison *comparison)
{
    hm_free(comparison->hosts);
}

static unsigned bucket_of(const struct hm_id *host)
{
    return (unsigned)(hm_hash_id(0, host) % BUCKETS);
}

/* Fills a zeroed comparison, and stops tracking the hosts that are no longer compared. */
static void collect_hosts(struct hm_reconcile *reconcile, struct comparison *out)
{
    for (uint32_t slot = (uint32_t)reconcile->tracked_count; slot-- > 0;) {
        struct hm_reconcile_host host;
        if (!find_host(reconcile, &reconcile->tracked[slot].id, &host) || !is_compared(&host)) {
            untrack_host(reconcile, slot);
            continue;
        }
        struct hm_reconcile_bucket *part = &out->parts[bucket_of(&host.id)];
        uint64_t of_boot = hm_hash_id(host.version.boot, &host.id);
        part->sum ^= hm_hash_id(of_boot ^ host.version.seq, &host.id);
        part->count++;
        HM_APPEND(out->hosts, out->count) = host;
    }
}

static enum hm_status apply_config(struct hm_reconcile *reconcile, hm_ms now,
                                   const struct hm_host_state *state)
{
    enum hm_status status = reconcile->hosts.deliver(reconcile->hosts.context, state);
    if (status != HM_OK) {
        return status;
    }
    struct hm_reconcile_tracked_host *tracked = track_host(reconcile, &state->host);
    if (!tracked->is_fresh) {
        tracked->is_fresh = true;
        HM_APPEND(reconcile->fresh, reconcile->fresh_count) = state->host;
    }
    reconcile->forward_at = hm_min(reconcile->forward_at, now + FORWARD_MS);
    plan_round(reconcile, now);
    return HM_OK;
}

/* ---- buffered configs of hosts that are not members yet ---- */

static struct hm_reconcile_held_config *find_held(const struct hm_reconcile *reconcile,
                                                  const struct hm_id *id)
{
    return HM_FIND(reconcile->held, reconcile->held_count, held,
                   hm_id_equal(&held->state.host, id));
}

/* Removes a buffered config. The last config moves into its slot. */
static void drop_held(struct hm_reconcile *reconcile, struct hm_reconcile_held_config *held)
{
    reconcile->held_bytes -= held->state.config.size;
    hm_bytes_free(held->state.config);
    *held = reconcile->held[--reconcile->held_count];
}

static enum hm_status hold_config(struct hm_reconcile *reconcile, hm_ms now,
                                  const struct hm_host_state *state)
{
    struct hm_reconcile_held_config *held = find_held(reconcile, &state->host);
    size_t freed = held ? held->state.config.size : 0;
    if (held && !hm_version_is_newer(&state->version, &held->state.version)) {
        return HM_STALE;
    }
    if ((!held && reconcile->held_count >= HELD_MAX) ||
        reconcile->held_bytes - freed + state->config.size > HELD_BYTES_MAX) {
        return HM_FULL;
    }
    if (held) {
        drop_held(reconcile, held);
    }
    held = &HM_APPEND(reconcile->held, reconcile->held_count);
    *held = (struct hm_reconcile_held_config){.state = *state, .until = now + HOLD_MS};
    held->state.config = hm_bytes_copy(state->config);
    reconcile->held_bytes += state->config.size;
    plan_round(reconcile, now);
    HM_ASSERT(reconcile->held_count <= HELD_MAX);
    HM_ASSERT(reconcile->held_bytes <= HELD_BYTES_MAX);
    return HM_NOT_READY;
}

enum hm_status hm_reconcile_offer(struct hm_reconcile *reconcile, hm_ms now,
                                  const struct hm_host_state *state)
{
    if (!state->config.size || (!state->version.boot && !state->version.seq)) {
        return HM_BAD_ARGUMENT;
    }
    if (state->config.size > CONFIG_BYTES_MAX) {
        return HM_TOO_LARGE;
    }
    enum hm_status status = apply_config(reconcile, now, state);
    return status == HM_NOT_FOUND ? hold_config(reconcile, now, state) : status;
}

static void retry_held(struct hm_reconcile *reconcile, hm_ms now,
                       struct hm_reconcile_held_config *held)
{
    if (now >= held->until || apply_config(reconcile, now, &held->state) != HM_NOT_FOUND) {
        drop_held(reconcile, held);
    }
}

void hm_reconcile_admit(struct hm_reconcile *reconcile, hm_ms now, const struct hm_id *id)
{
    struct hm_reconcile_held_config *held = find_held(reconcile, id);
    if (held) {
        retry_held(reconcile, now, held);
    }
}

/* Tracks all hosts of the caller's table that are compared, and starts the next round now. */
static void restart_rounds(struct hm_reconcile *reconcile, hm_ms now)
{
    struct hm_reconcile_host host;
    for (size_t cursor = 0; reconcile->hosts.next(reconcile->hosts.context, &cursor, &host);) {
        if (is_compared(&host)) {
            (void)track_host(reconcile, &host.id);
        }
    }
    reconcile->pulls_left = PULL_ROUNDS;
    reconcile->round_at = now;
}

void hm_reconcile_reload(struct hm_reconcile *reconcile, hm_ms now)
{
    for (size_t i = reconcile->held_count; i-- > 0;) {
        retry_held(reconcile, now, &reconcile->held[i]);
    }
    restart_rounds(reconcile, now);
}

void hm_reconcile_drop_other_boots(struct hm_reconcile *reconcile,
                                   const struct hm_host_state *state)
{
    for (size_t i = reconcile->held_count; i-- > 0;) {
        struct hm_reconcile_held_config *held = &reconcile->held[i];
        if (hm_id_equal(&held->state.host, &state->host) &&
            held->state.version.boot != state->version.boot) {
            drop_held(reconcile, held);
        }
    }
}

/* Shuffles all peers except the successor. */
static void shuffle_peers(struct hm_reconcile *reconcile)
{
    for (size_t i = reconcile->peer_count; i > 2; i--) {
        size_t other = 1 + (size_t)hm_random_below(&reconcile->random, i - 1);
        struct hm_peer peer = reconcile->peers[i - 1];
        reconcile->peers[i - 1] = reconcile->peers[other];
        reconcile->peers[other] = peer;
    }
    reconcile->turn = 0;
}

void hm_reconcile_set_peers(struct hm_reconcile *reconcile, const struct hm_peer *peers,
                            size_t count)
{
    reconcile->peers = hm_resize(reconcile->peers, count, sizeof *reconcile->peers);
    for (size_t i = 0; i < count; i++) {
        reconcile->peers[i] = peers[i];
    }
    reconcile->peer_count = count;
    shuffle_peers(reconcile);
}

/* ---- comparing ---- */

static void send_summary(struct hm_reconcile *reconcile, const struct hm_peer *to,
                         struct comparison *ours)
{
    hm_outbox_send(&reconcile->outbox, to,
                   &HM_MSG(reconcile_summary, .parts = ours->parts, .parts_count = BUCKETS));
}

/* Chooses the buckets in the mask `parts` that fit in one message. Starts at a random bucket for
 * fairness. */
static unsigned choose_buckets(struct hm_reconcile *reconcile, const struct comparison *ours,
                               unsigned parts, uint32_t *count)
{
    unsigned start = (unsigned)hm_random_below(&reconcile->random, BUCKETS);
    unsigned chosen = 0;
    *count = 0;
    for (unsigned i = 0; i < BUCKETS; i++) {
        unsigned part = (start + i) % BUCKETS;
        uint32_t hosts = ours->parts[part].count;
        if (parts >> part & 1 && hosts <= VERSIONS_MAX - *count) {
            *count += hosts;
            chosen |= 1u << part;
        }
    }
    return chosen;
}

static void send_versions(struct hm_reconcile *reconcile, const struct hm_peer *to,
                          const struct comparison *ours, unsigned parts, bool answer)
{
    struct hm_message message = HM_MSG(reconcile_versions);
    struct hm_reconcile_versions *out = &message.reconcile_versions;
    uint32_t host_count;
    out->parts = (uint16_t)choose_buckets(reconcile, ours, parts, &host_count);
    out->versions = hm_alloc(host_count, sizeof *out->versions);
    out->answer = answer;
    HM_EACH(ours->hosts, ours->count, host) {
        if (out->parts >> bucket_of(&host->id) & 1) {
            out->versions[out->versions_count++] =
                (struct hm_host_state){.host = host->id, .version = host->version};
        }
    }
    HM_ASSERT(out->versions_count == host_count);
    hm_outbox_send(&reconcile->outbox, to, &message);
    hm_free(out->versions);
}

/* Returns true if the peer has a newer config. */
static bool lacks_any(const struct hm_reconcile *reconcile,
                      const struct hm_reconcile_versions *versions)
{
    HM_EACH(versions->versions, versions->versions_count, theirs) {
        struct hm_reconcile_host ours;
        if (!find_host(reconcile, &theirs->host, &ours) ||
            hm_version_is_newer(&theirs->version, &ours.version)) {
            return true;
        }
    }
    return false;
}

static int compare_hosts(const void *a, const void *b)
{
    return hm_id_compare(&((const struct hm_host_state *)a)->host,
                         &((const struct hm_host_state *)b)->host);
}

/* `theirs` holds the peer's versions, sorted by id. */
static bool peer_lacks(const struct hm_host_state *theirs, size_t count,
                       const struct hm_reconcile_host *host)
{
    struct hm_host_state key = {.host = host->id};
    const struct hm_host_state *found =
        count ? bsearch(&key, theirs, count, sizeof key, compare_hosts) : NULL;
    return !found || hm_version_is_newer(&host->version, &found->version);
}

/* Sends the configs of the first hosts, as many as fit in one message, to each peer. */
static void send_configs(struct hm_reconcile *reconcile, const struct hm_peer *peers,
                         size_t peer_count, const struct hm_reconcile_host *hosts,
                         size_t host_count)
{
    host_count = hm_min(host_count, DELTAS_MAX);
    HM_AUTO_FREE struct hm_host_state *deltas = hm_alloc(host_count, sizeof *deltas);
    HM_LOCAL(hm_buf, configs); /* the encoded configs, concatenated */
    uint32_t count = 0;
    HM_EACH(hosts, host_count, host) {
        size_t before = configs.size;
        reconcile->hosts.config(reconcile->hosts.context, &host->id, &configs);
        if (count && configs.size > DELTAS_BYTES_MAX) {
            break;
        }
        deltas[count++] = (struct hm_host_state){
            .host = host->id, .version = host->version, .config.size = configs.size - before};
    }
    size_t at = 0;
    HM_EACH(deltas, count, delta) {
        delta->config.data = configs.data + at;
        at += delta->config.size;
    }
    for (size_t i = 0; count && i < peer_count; i++) {
        hm_outbox_send(&reconcile->outbox, &peers[i],
                       &HM_MSG(reconcile_deltas, .deltas = deltas, .deltas_count = count));
    }
}

/* Sends the configs in the peer's buckets that the peer lacks. */
static void send_deltas(struct hm_reconcile *reconcile, const struct hm_peer *to,
                        const struct comparison *ours, const struct hm_reconcile_versions *versions)
{
    size_t reported = versions->versions_count;
    HM_AUTO_FREE struct hm_host_state *theirs = hm_alloc(reported, sizeof *theirs);
    if (reported) {
        memcpy(theirs, versions->versions, reported * sizeof *theirs);
        HM_SORT(theirs, reported, compare_hosts);
    }
    HM_AUTO_FREE struct hm_reconcile_host *lacking = NULL;
    size_t count = 0;
    HM_EACH(ours->hosts, ours->count, host) {
        if (versions->parts >> bucket_of(&host->id) & 1 && peer_lacks(theirs, reported, host)) {
            HM_APPEND(lacking, count) = *host;
        }
    }
    send_configs(reconcile, to, 1, lacking, count);
}

/* ---- messages ---- */

static enum hm_status handle_push(struct hm_reconcile *reconcile, hm_ms now,
                                  const struct hm_peer *from, const struct hm_host_state *state)
{
    enum hm_status status = hm_reconcile_offer(reconcile, now, state);
    if (status != HM_OK && status != HM_STALE) {
        return status; /* a buffered config is acknowledged when its host retries */
    }
    struct hm_reconcile_host host;
    if (find_host(reconcile, &state->host, &host)) {
        hm_outbox_send(&reconcile->outbox, from,
                       &HM_MSG(pushed, .host = state->host, .version = host.version));
    }
    return status;
}

static enum hm_status handle_summary(struct hm_reconcile *reconcile, const struct hm_peer *from,
                                     const struct hm_reconcile_summary *summary)
{
    HM_LOCAL(comparison, ours);
    unsigned differing = 0;
    if (summary->parts_count != BUCKETS) {
        return HM_BAD_ARGUMENT;
    }
    collect_hosts(reconcile, &ours);
    for (unsigned i = 0; i < BUCKETS; i++) {
        bool same = summary->parts[i].sum == ours.parts[i].sum &&
                    summary->parts[i].count == ours.parts[i].count;
        differing |= same ? 0 : 1u << i;
    }
    if (!differing) {
        return HM_STALE;
    }
    send_versions(reconcile, from, &ours, differing, false);
    return HM_OK;
}

static enum hm_status handle_versions(struct hm_reconcile *reconcile, const struct hm_peer *from,
                                      const struct hm_reconcile_versions *versions)
{
    HM_LOCAL(comparison, ours);
    if (!versions->answer && hm_id_equal(&from->id, &reconcile->awaited)) {
        reconcile->awaited = (struct hm_id){0};
    }
    collect_hosts(reconcile, &ours);
    send_deltas(reconcile, from, &ours, versions);
    if (!versions->answer && lacks_any(reconcile, versions)) {
        send_versions(reconcile, from, &ours, versions->parts, true);
    }
    return HM_OK;
}

/* Returns true if the message is so large that its sender has probably omitted configs. */
static bool may_be_truncated(const struct hm_reconcile_deltas *deltas)
{
    size_t bytes = HM_SUM(deltas->deltas, deltas->deltas_count, delta, delta->config.size);
    return deltas->deltas_count == DELTAS_MAX || bytes >= DELTAS_BYTES_MAX / 2;
}

static enum hm_status handle_deltas(struct hm_reconcile *reconcile, hm_ms now,
                                    const struct hm_peer *from,
                                    const struct hm_reconcile_deltas *deltas)
{
    bool progress = false;
    enum hm_status status = HM_OK;
    /* Stop at the first invalid config. Honest peers send none, and each may cost a signature
     * check. */
    for (uint32_t i = 0; i < deltas->deltas_count && status != HM_BAD_BYTES; i++) {
        status = hm_reconcile_offer(reconcile, now, &deltas->deltas[i]);
        progress |= status == HM_OK;
    }
    /* Query one peer at a time. An exchange can end with a large message in each direction, so
     * the exchanges would otherwise multiply during a burst of changes. */
    if (progress && may_be_truncated(deltas) && hm_id_is_none(&reconcile->awaited)) {
        HM_LOCAL(comparison, ours);
        reconcile->awaited = from->id;
        collect_hosts(reconcile, &ours);
        send_summary(reconcile, from, &ours);
    }
    return progress ? HM_OK : HM_STALE;
}

enum hm_status hm_reconcile_input(struct hm_reconcile *reconcile, hm_ms now,
                                  const struct hm_peer *from, const struct hm_message *message)
{
    switch (message->kind) {
    case HM_MSG_push:
        return handle_push(reconcile, now, from, &message->push.state);
    case HM_MSG_reconcile_summary:
        return handle_summary(reconcile, from, &message->reconcile_summary);
    case HM_MSG_reconcile_versions:
        return handle_versions(reconcile, from, &message->reconcile_versions);
    case HM_MSG_reconcile_deltas:
        return handle_deltas(reconcile, now, from, &message->reconcile_deltas);
    default:
        return HM_BAD_ARGUMENT;
    }
}

/* ---- time ---- */

/* Forwards the fresh configs that are still uncommitted. Forwarding to the successor reaches all
 * consumers if none has failed, and the random peers shorten the path. These peers change only
 * with a shuffle, so their streams are usually open. */
static void forward_configs(struct hm_reconcile *reconcile)
{
    HM_AUTO_FREE struct hm_reconcile_host *hosts = NULL;
    size_t count = 0;
    HM_EACH(reconcile->fresh, reconcile->fresh_count, id) {
        struct hm_reconcile_tracked_host *tracked = find_tracked(reconcile, id);
        struct hm_reconcile_host host;
        if (!tracked || !tracked->is_fresh) {
            continue;
        }
        tracked->is_fresh = false;
        if (find_host(reconcile, id, &host) && is_compared(&host)) {
            HM_APPEND(hosts, count) = host;
        }
    }
    reconcile->fresh_count = 0;
    send_configs(reconcile, reconcile->peers, hm_min(reconcile->peer_count, FORWARD_PEERS), hosts,
                 count);
}

static void summarize_to_next(struct hm_reconcile *reconcile)
{
    HM_LOCAL(comparison, ours);
    collect_hosts(reconcile, &ours);
    if (reconcile->peer_count && (ours.count || reconcile->pulls_left)) {
        if (reconcile->turn == reconcile->peer_count) {
            shuffle_peers(reconcile);
        }
        send_summary(reconcile, &reconcile->peers[reconcile->turn++], &ours);
    }
    if (reconcile->pulls_left > 0) {
        reconcile->pulls_left--;
    }
}

static void expire_held(struct hm_reconcile *reconcile, hm_ms now)
{
    for (size_t i = reconcile->held_count; i-- > 0;) {
        if (now >= reconcile->held[i].until) {
            drop_held(reconcile, &reconcile->held[i]);
        }
    }
}

void hm_reconcile_tick(struct hm_reconcile *reconcile, hm_ms now)
{
    if (now >= reconcile->forward_at) {
        reconcile->forward_at = HM_NEVER;
        forward_configs(reconcile);
    }
    if (now >= reconcile->round_at) {
        reconcile->round_at = HM_NEVER;
        reconcile->awaited = (struct hm_id){0};
        expire_held(reconcile, now);
        summarize_to_next(reconcile);
        if (reconcile->tracked_count || reconcile->held_count || reconcile->pulls_left) {
            plan_round(reconcile, now);
        }
    }
}

hm_ms hm_reconcile_deadline(const struct hm_reconcile *reconcile)
{
    return hm_min(reconcile->forward_at, reconcile->round_at);
}
