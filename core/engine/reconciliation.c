#include "core/engine/reconciliation.h"

#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/base/memory.h"
#include "core/wire/host_config.h"

#include <stdlib.h>
#include <string.h>

#define ROUND_MS         1000u      /* interval between two summaries */
#define HOLD_MS          10000u     /* how long a config is buffered for an unknown host */
#define HELD_MAX         1000u      /* maximum number of buffered configs */
#define HELD_BYTES_MAX   (4u << 20) /* maximum total size of the buffered configs */
#define CONFIG_BYTES_MAX (1u << 20)
/* Maximum size of the configs in one message, unless a single config is larger. */
#define DELTAS_BYTES_MAX (256u << 10)
#define SOON_MS          20u /* delay that coalesces changes into one summary */
#define VERSIONS_MAX     65536u
#define DELTAS_MAX       1024u

void hm_reconcile_init(struct hm_reconcile *reconcile, const struct hm_reconcile_hosts *hosts,
                       uint64_t seed)
{
    *reconcile = (struct hm_reconcile){.hosts = *hosts, .extra_summary_at = HM_NEVER};
    hm_random_init(&reconcile->random, seed);
}

void hm_reconcile_fini(struct hm_reconcile *reconcile)
{
    HM_FREE_ALL(reconcile->held, reconcile->held_count, one, hm_bytes_free(one->state.config));
    hm_free(reconcile->peers);
    hm_outbox_fini(&reconcile->outbox);
    *reconcile = (struct hm_reconcile){0};
}

/* ---- the table of hosts ---- */

static unsigned bucket_of(const struct hm_id *host)
{
    return (unsigned)(hm_hash_id(0, host) % HM_RECONCILE_BUCKETS);
}

void hm_reconcile_count(struct hm_reconcile_bucket parts[HM_RECONCILE_BUCKETS],
                        const struct hm_id *host, const struct hm_version *version, bool in)
{
    struct hm_reconcile_bucket *part = &parts[bucket_of(host)];
    uint64_t of_boot = hm_hash_id(version->boot, host);
    part->sum ^= hm_hash_id(of_boot ^ version->seq, host);
    part->count += in ? 1u : -1u;
}

static bool next_host(const struct hm_reconcile *reconcile, size_t *cursor,
                      struct hm_reconcile_host *out)
{
    return reconcile->hosts.next(reconcile->hosts.context, cursor, out);
}

static const struct hm_reconcile_bucket *compute_buckets(const struct hm_reconcile *reconcile)
{
    return reconcile->hosts.parts(reconcile->hosts.context);
}

static enum hm_status apply_config(struct hm_reconcile *reconcile, hm_ms now,
                                   const struct hm_host_state *state)
{
    enum hm_status status = reconcile->hosts.deliver(reconcile->hosts.context, state);
    if (status == HM_OK && reconcile->extra_summary_at == HM_NEVER) {
        reconcile->extra_summary_at = now + SOON_MS;
    }
    return status;
}

/* ---- buffered configs of hosts that are not members yet ---- */

static struct hm_reconcile_held *find_held(const struct hm_reconcile *reconcile,
                                           const struct hm_id *id)
{
    return HM_FIND(reconcile->held, reconcile->held_count, held,
                   hm_id_equal(&held->state.host, id));
}

/* Removes a buffered config. The last config moves into its slot. */
static void drop_held(struct hm_reconcile *reconcile, struct hm_reconcile_held *held)
{
    reconcile->held_bytes -= held->state.config.size;
    hm_bytes_free(held->state.config);
    *held = reconcile->held[--reconcile->held_count];
}

static enum hm_status hold_config(struct hm_reconcile *reconcile, hm_ms now,
                                  const struct hm_host_state *state)
{
    struct hm_reconcile_held *held = find_held(reconcile, &state->host);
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
    *held = (struct hm_reconcile_held){.state = *state, .until = now + HOLD_MS};
    held->state.config = hm_bytes_copy(state->config);
    reconcile->held_bytes += state->config.size;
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

void hm_reconcile_admit(struct hm_reconcile *reconcile, hm_ms now, const struct hm_id *id)
{
    for (size_t i = reconcile->held_count; i-- > 0;) {
        struct hm_reconcile_held *held = &reconcile->held[i];
        if ((!id || hm_id_equal(&held->state.host, id)) &&
            (now >= held->until || apply_config(reconcile, now, &held->state) != HM_NOT_FOUND)) {
            drop_held(reconcile, held);
        }
    }
}

void hm_reconcile_drop_other_boots(struct hm_reconcile *reconcile,
                                   const struct hm_host_state *state)
{
    for (size_t i = reconcile->held_count; i-- > 0;) {
        struct hm_reconcile_held *held = &reconcile->held[i];
        if (hm_id_equal(&held->state.host, &state->host) &&
            held->state.version.boot != state->version.boot) {
            drop_held(reconcile, held);
        }
    }
}

void hm_reconcile_set_peers(struct hm_reconcile *reconcile, const struct hm_peer *peers,
                            size_t count)
{
    reconcile->peers = hm_resize(reconcile->peers, count, sizeof *reconcile->peers);
    for (size_t i = 0; i < count; i++) {
        reconcile->peers[i] = peers[i];
    }
    reconcile->peer_count = count;
    reconcile->turn = count; /* forces a shuffle of the peers before the next summary */
}

/* ---- comparing ---- */

static void send_summary(struct hm_reconcile *reconcile, const struct hm_peer *to)
{
    struct hm_reconcile_bucket parts[HM_RECONCILE_BUCKETS];
    struct hm_message message = HM_MSG(reconcile_summary);
    memcpy(parts, compute_buckets(reconcile), sizeof parts);
    message.reconcile_summary.parts = parts;
    message.reconcile_summary.parts_count = HM_RECONCILE_BUCKETS;
    hm_outbox_send(&reconcile->outbox, to, &message);
}

/* Chooses the buckets in the mask `parts` that fit in one message. Starts at a random bucket for
 * fairness. */
static unsigned choose_buckets(struct hm_reconcile *reconcile, unsigned parts, uint32_t *count)
{
    unsigned start = (unsigned)hm_random_below(&reconcile->random, HM_RECONCILE_BUCKETS);
    unsigned chosen = 0;
    *count = 0;
    for (unsigned i = 0; i < HM_RECONCILE_BUCKETS; i++) {
        unsigned part = (start + i) % HM_RECONCILE_BUCKETS;
        uint32_t hosts = compute_buckets(reconcile)[part].count;
        if (parts >> part & 1 && hosts <= VERSIONS_MAX - *count) {
            *count += hosts;
            chosen |= 1u << part;
        }
    }
    return chosen;
}

static void send_versions(struct hm_reconcile *reconcile, const struct hm_peer *to, unsigned parts,
                          bool answer)
{
    struct hm_message message = HM_MSG(reconcile_versions);
    struct hm_reconcile_versions *out = &message.reconcile_versions;
    struct hm_reconcile_host host;
    uint32_t max_hosts;
    out->parts = (uint16_t)choose_buckets(reconcile, parts, &max_hosts);
    out->versions = hm_alloc(max_hosts, sizeof *out->versions);
    out->answer = answer;
    for (size_t cursor = 0;
         out->versions_count < max_hosts && next_host(reconcile, &cursor, &host);) {
        if (out->parts >> bucket_of(&host.id) & 1) {
            out->versions[out->versions_count++] =
                (struct hm_host_state){.host = host.id, .version = host.version};
        }
    }
    hm_outbox_send(&reconcile->outbox, to, &message);
    hm_free(out->versions);
}

/* Returns true if the peer has a newer config, or a config that this node does not share. */
static bool lacks_any(const struct hm_reconcile *reconcile,
                      const struct hm_reconcile_versions *versions)
{
    HM_EACH(versions->versions, versions->versions_count, theirs) {
        struct hm_reconcile_host ours;
        if (!reconcile->hosts.find(reconcile->hosts.context, &theirs->host, &ours) ||
            !ours.shared || hm_version_is_newer(&theirs->version, &ours.version)) {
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

/* Sends the configs in these buckets that the peer lacks, up to the message size limit. A peer
 * that accepts any of them starts another comparison. */
static void send_deltas(struct hm_reconcile *reconcile, const struct hm_peer *to,
                        const struct hm_reconcile_versions *versions)
{
    size_t reported = versions->versions_count;
    struct hm_host_state *theirs = hm_alloc(reported, sizeof *theirs);
    if (reported) {
        memcpy(theirs, versions->versions, reported * sizeof *theirs);
        HM_SORT(theirs, reported, compare_hosts);
    }
    struct hm_host_state *deltas = hm_alloc(DELTAS_MAX, sizeof *deltas);
    HM_LOCAL(hm_buf, configs); /* the encoded configs, concatenated */
    struct hm_reconcile_host host;
    uint32_t count = 0;
    for (size_t cursor = 0; count < DELTAS_MAX && next_host(reconcile, &cursor, &host);) {
        size_t before = configs.size;
        if (!(versions->parts >> bucket_of(&host.id) & 1) || !peer_lacks(theirs, reported, &host)) {
            continue;
        }
        reconcile->hosts.config(reconcile->hosts.context, &host.id, &configs);
        if (count && configs.size > DELTAS_BYTES_MAX) {
            break;
        }
        deltas[count++] = (struct hm_host_state){
            .host = host.id, .version = host.version, .config.size = configs.size - before};
    }
    size_t at = 0;
    for (uint32_t i = 0; i < count; i++) {
        deltas[i].config.data = configs.data + at;
        at += deltas[i].config.size;
    }
    if (count) {
        hm_outbox_send(&reconcile->outbox, to,
                       &HM_MSG(reconcile_deltas, .deltas = deltas, .deltas_count = count));
    }
    hm_free(deltas);
    hm_free(theirs);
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
    if (reconcile->hosts.find(reconcile->hosts.context, &state->host, &host)) {
        hm_outbox_send(&reconcile->outbox, from,
                       &HM_MSG(pushed, .host = state->host, .version = host.version));
    }
    return status;
}

static enum hm_status handle_summary(struct hm_reconcile *reconcile, const struct hm_peer *from,
                                     const struct hm_reconcile_summary *summary)
{
    const struct hm_reconcile_bucket *ours = compute_buckets(reconcile);
    unsigned differing = 0;
    if (summary->parts_count != HM_RECONCILE_BUCKETS) {
        return HM_BAD_ARGUMENT;
    }
    for (unsigned i = 0; i < HM_RECONCILE_BUCKETS; i++) {
        bool same =
            summary->parts[i].sum == ours[i].sum && summary->parts[i].count == ours[i].count;
        differing |= same ? 0 : 1u << i;
    }
    if (!differing) {
        return HM_STALE;
    }
    send_versions(reconcile, from, differing, false);
    return HM_OK;
}

static enum hm_status handle_versions(struct hm_reconcile *reconcile, const struct hm_peer *from,
                                      const struct hm_reconcile_versions *versions)
{
    send_deltas(reconcile, from, versions);
    if (!versions->answer && lacks_any(reconcile, versions)) {
        send_versions(reconcile, from, versions->parts, true);
    }
    return HM_OK;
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
    if (progress) {
        send_summary(reconcile, from); /* the peer may have more */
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

static void summarize_to_next(struct hm_reconcile *reconcile)
{
    if (reconcile->turn >= reconcile->peer_count) {
        for (size_t i = reconcile->peer_count; i > 1; i--) {
            size_t other = (size_t)hm_random_below(&reconcile->random, i);
            struct hm_peer peer = reconcile->peers[i - 1];
            reconcile->peers[i - 1] = reconcile->peers[other];
            reconcile->peers[other] = peer;
        }
        reconcile->turn = 0;
    }
    if (reconcile->peer_count) {
        send_summary(reconcile, &reconcile->peers[reconcile->turn++]);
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
    if (now >= reconcile->extra_summary_at) {
        reconcile->extra_summary_at = HM_NEVER;
        summarize_to_next(reconcile);
    }
    if (now >= reconcile->round_at) {
        uint64_t jitter = hm_random_below(&reconcile->random, ROUND_MS / 5);
        reconcile->round_at = now + ROUND_MS * 9 / 10 + jitter;
        expire_held(reconcile, now);
        summarize_to_next(reconcile);
    }
}

hm_ms hm_reconcile_deadline(const struct hm_reconcile *reconcile)
{
    hm_ms deadline =
        reconcile->peer_count || reconcile->held_count ? reconcile->round_at : HM_NEVER;
    return hm_min(reconcile->extra_summary_at, deadline);
}
