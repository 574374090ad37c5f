#include "core/programs/lite/lease.h"

#include "core/service/host_config.h"

#include <stdio.h>
#include <string.h>

#define TRY_MS          400u /* interval between keepalives while no reply arrives */
#define TRIES           3u
#define SILENT_MS       5000u   /* initial backoff for an unresponsive member */
#define SILENT_MAX_MS   600000u /* the backoff doubles up to this limit */
#define ROUND_FIRST_MS  500u
#define ROUND_MAX_MS    15000u
#define REFUSED_MAX_MS  60000u
#define HOPS_MAX        4u
#define WITHDRAW_MS     4000u
#define ENVELOPE_BYTES  17u /* size of the envelope: the sender's id and an empty address */
#define LEASE_INTERVALS 3u

_Static_assert(LITE_INTERVAL_MS_MIN + TRIES * TRY_MS < LEASE_INTERVALS * LITE_INTERVAL_MS_MIN,
               "a lease must outlast the attempts to reach one unresponsive member");

/* Returns the existing state for this address, or a new entry. */
static struct lite_target find_target(const struct lite_target *targets, size_t count,
                                      const struct hm_addr *addr)
{
    const struct lite_target *found = HM_FIND(targets, count, one, hm_addr_equal(&one->addr, addr));
    return found ? *found : (struct lite_target){.addr = *addr};
}

void lite_lease_set_joins(struct lite_lease *lease, const struct hm_addr *addrs, size_t count)
{
    struct lite_target joins[LITE_TARGETS_MAX];
    count = hm_min(count, LITE_TARGETS_MAX);
    for (size_t i = 0; i < count; i++) {
        joins[i] = find_target(lease->joins, lease->join_count, &addrs[i]);
    }
    memcpy(lease->joins, joins, count * sizeof *joins);
    lease->join_count = count;
    if (!lease->waiting) {
        lease->current = (struct hm_addr){0}; /* select again: there may be a better member */
    }
}

void lite_lease_start(struct lite_lease *lease, hm_ms now)
{
    HM_ASSERT(lease->interval_ms >= LITE_INTERVAL_MS_MIN);
    lease->next_at = now;
    lease->give_up_at = HM_NEVER;
}

hm_ms lite_lease_deadline(const struct lite_lease *lease)
{
    return hm_min(lease->next_at, lease->give_up_at);
}

/* ---- choice of the member ---- */

static struct lite_target *target_at(struct lite_lease *lease, size_t number)
{
    return number < lease->holder_count ? &lease->holders[number]
                                        : &lease->joins[number - lease->holder_count];
}

/* Updates the backoff of `current` after a response or a timeout. */
static void mark_target(struct lite_lease *lease, hm_ms now, bool is_silent)
{
    for (size_t i = 0; i < lease->holder_count + lease->join_count; i++) {
        struct lite_target *target = target_at(lease, i);
        if (hm_addr_equal(&target->addr, &lease->current)) {
            hm_ms longer = hm_max(2 * target->silent_ms, SILENT_MS);
            target->silent_ms = is_silent ? hm_min(longer, SILENT_MAX_MS) : 0;
            target->silent_until = now + target->silent_ms;
        }
    }
}

/* Returns a target's rank; the lowest is tried first. After a failure, a member whose last
 * request succeeded is preferred, because a second timeout may let the lease expire. */
static hm_ms rank_of(const struct lite_lease *lease, const struct lite_target *target, hm_ms now)
{
    return target->silent_until > now ? target->silent_until : lease->failures && target->silent_ms;
}

/* Selects the best lease holder that is not in backoff, then a --join member, and otherwise the
 * target whose backoff ends first. */
static void choose_target(struct lite_lease *lease, hm_ms now)
{
    struct lite_target *best = NULL;
    for (size_t i = 0; i < lease->holder_count + lease->join_count; i++) {
        struct lite_target *target = target_at(lease, i);
        if (!best || rank_of(lease, target, now) < rank_of(lease, best, now)) {
            best = target;
        }
    }
    if (best) {
        lease->current = best->addr;
    }
}

static bool is_target(struct lite_lease *lease, const struct hm_addr *addr)
{
    return HM_FIND(lease->holders, lease->holder_count, holder,
                   hm_addr_equal(&holder->addr, addr)) ||
           HM_FIND(lease->joins, lease->join_count, join, hm_addr_equal(&join->addr, addr));
}

static size_t target_count(const struct lite_lease *lease)
{
    size_t count = lease->holder_count + lease->join_count;
    return count ? count : 1; /* a round counts as one attempt even if no member is known */
}

/* Returns the delay after a round in which every member failed. It doubles with every round. */
static hm_ms round_wait(const struct lite_lease *lease)
{
    size_t rounds = lease->failures / target_count(lease);
    HM_ASSERT(rounds > 0);
    hm_ms wait = (hm_ms)ROUND_FIRST_MS << (rounds < 6 ? rounds - 1 : 5);
    wait = hm_min(wait, ROUND_MAX_MS);
    return hm_min(wait, lease->interval_ms);
}

/* Switches to the next member. Returns true if a whole round has failed. */
static bool next_target(struct lite_lease *lease, hm_ms now)
{
    lease->waiting = false;
    lease->tries = 0;
    lease->hops = 0;
    mark_target(lease, now, true);
    lease->failures++;
    choose_target(lease, now);
    bool round = lease->failures % target_count(lease) == 0;
    lease->next_at = round ? now + round_wait(lease) : now;
    return round;
}

/* ---- sending ---- */

static void put_keepalive(struct lite_lease *lease, struct hm_buf *payload)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message =
        HM_MSG(keepalive, .call = lease->call, .cluster = lease->cluster,
               .challenge = lease->challenge, .name = lease->name, .version = lease->version,
               .lease_ms = lease->interval_ms * LEASE_INTERVALS, .withdraw = lease->withdrawing,
               .config = lease->config);
    hm_buf_append(payload, lease->id.bytes, sizeof lease->id.bytes);
    hm_put_u8(payload, 0);
    hm_message_encode(payload, &message);
    if (hm_id_matches_key(&lease->id, &lease->key.id)) {
        struct hm_endorsement endorsement = hm_endorsement_of_keepalive(&message);
        hm_endorsement_sign(&lease->key, &endorsement, &arena);
        hm_message_encode(payload, &HM_MSG(signed_endorsement, endorsement));
    }
}

static bool is_lost(const struct lite_lease *lease, hm_ms now)
{
    return lease->answered_at &&
           now >= lease->answered_at + (hm_ms)lease->interval_ms * LEASE_INTERVALS;
}

bool lite_lease_tick(struct lite_lease *lease, hm_ms now, struct hm_buf *payload,
                     enum lite_lease_event *news)
{
    *news = LITE_NOTHING;
    if (now >= lease->give_up_at) {
        *news = LITE_ABANDONED;
        return false;
    }
    if (now < lease->next_at) {
        return false;
    }
    bool has_no_targets = lease->holder_count + lease->join_count == 0;
    if (has_no_targets || (lease->waiting && lease->tries >= TRIES)) {
        lease->is_held = false;
        bool round = next_target(lease, now);
        *news = round ? LITE_SILENT : LITE_NOTHING;
        if (is_lost(lease, now)) {
            lease->answered_at = 0;
            *news = LITE_LOST;
        }
        if (lease->next_at > now || has_no_targets) {
            return false;
        }
    }
    if (!lease->waiting) {
        if (!is_target(lease, &lease->current)) {
            choose_target(lease, now);
        }
        lease->call++;
        lease->waiting = true;
    }
    lease->tries++;
    lease->next_at = now + TRY_MS;
    put_keepalive(lease, payload);
    return true;
}

/* ---- receiving ---- */

static void record_lease_holders(struct lite_lease *lease, const struct hm_keepalive_reply *reply)
{
    struct lite_target holders[LITE_HOLDERS_MAX];
    size_t count = 0;
    for (uint32_t i = 0; i < reply->lease_holders_count && count < LITE_HOLDERS_MAX; i++) {
        holders[count] =
            find_target(lease->holders, lease->holder_count, &reply->lease_holders[i].addr);
        if (!hm_addr_is_none(&holders[count].addr) && holders[count].addr.port != 0) {
            count++;
        }
    }
    if (count) {
        memcpy(lease->holders, holders, count * sizeof *holders);
        lease->holder_count = count;
    }
}

/* Stores a reason. Returns true if it differs from the previous reason. */
static bool note_reason(struct lite_lease *lease, struct hm_bytes reason)
{
    char before[LITE_REASON_MAX];
    memcpy(before, lease->reason, sizeof before);
    snprintf(lease->reason, sizeof lease->reason, "%.*s", HM_TEXT(reason));
    return strcmp(before, lease->reason) != 0;
}

static enum lite_lease_event handle_lease_granted(struct lite_lease *lease, hm_ms now,
                                                  const struct hm_keepalive_reply *reply,
                                                  bool is_awaited)
{
    bool news = !lease->is_held || (reply->committed && !lease->committed);
    lease->is_held = true;
    lease->committed = reply->committed;
    lease->cluster = reply->cluster;
    lease->challenge = reply->challenge; /* proves continuity if this client's address changes */
    lease->answered_at = now;
    lease->failures = 0;
    lease->refused_wait_ms = 0;
    /* The best lease holder may have changed. */
    choose_target(lease, now);
    /* A further reply to the same call may be a replay, which must not postpone the keepalive. */
    hm_ms due = now + lease->interval_ms;
    lease->next_at = is_awaited ? due : hm_min(due, lease->next_at);
    if (reply->reason.size && note_reason(lease, reply->reason)) {
        return LITE_LIMITED;
    }
    if (!news) {
        return LITE_NOTHING;
    }
    if (lease->committed) {
        return LITE_COMMITTED;
    }
    return LITE_LEASED;
}

static enum lite_lease_event handle_refusal(struct lite_lease *lease, hm_ms now,
                                            const struct hm_keepalive_reply *reply)
{
    hm_ms wait = lease->refused_wait_ms ? lease->refused_wait_ms * 2 : lease->interval_ms;
    /* This client's own lease from a former address may hold the name, so retry within one
     * lease. */
    hm_ms max_delay_ms = reply->status == HM_NAME_TAKEN
                             ? (hm_ms)lease->interval_ms * LEASE_INTERVALS
                             : REFUSED_MAX_MS;
    lease->refused_wait_ms = hm_min(wait, max_delay_ms);
    lease->next_at = now + lease->refused_wait_ms;
    lease->is_held = false;
    if (reply->status == HM_BAD_ARGUMENT) {
        lease->version.seq = 2; /* a forged reply may have raised `seq` above the limit */
    }
    if (reply->status == HM_WRONG_CLUSTER && (!lease->answered_at || is_lost(lease, now))) {
        lease->cluster = 0; /* the old cluster is gone, for example after `control bootstrap` */
    }
    struct hm_bytes reason = reply->reason.size
                                 ? reply->reason
                                 : hm_bytes_of_text(hm_status_text((enum hm_status)reply->status));
    (void)note_reason(lease, reason);
    if (reply->status == HM_DENIED) {
        size_t size = strlen(lease->reason);
        struct hm_lite_key key =
            hm_lite_key_of((struct hm_bytes){lease->key.public_key, HM_PUBLIC_KEY_BYTES});
        snprintf(lease->reason + size, sizeof lease->reason - size,
                 ". On a control node, run `hivemind allow %s lite %s:%s`", lease->name.text,
                 HM_ID_TEXT(&key.first), HM_ID_TEXT(&key.second));
    }
    return LITE_REFUSED;
}

static void raise_version(struct lite_lease *lease, const struct hm_version *reported)
{
    struct hm_version *version = &lease->version;
    *version = hm_version_newer(version, reported);
    version->seq = (version->seq | 1) + 1;
}

static enum lite_lease_event handle_reply(struct lite_lease *lease, hm_ms now,
                                          const struct hm_keepalive_reply *reply)
{
    bool answer = lease->waiting && reply->call == lease->call;
    bool gone = hm_version_is_end(&reply->version);
    if (reply->call != lease->call) {
        return LITE_NOTHING; /* the reply belongs to an earlier call */
    }
    /* The cluster has nothing left that this client can withdraw. */
    if (lease->withdrawing && (reply->status == HM_NAME_TAKEN ||
                               (gone && (reply->status == HM_OK || reply->status == HM_STALE)))) {
        lease->next_at = lease->give_up_at = HM_NEVER;
        /* This client's own lease from a former address may still hold the name. */
        bool may_last = reply->status == HM_NAME_TAKEN && lease->committed && lease->answered_at &&
                        !is_lost(lease, now);
        return may_last ? LITE_ABANDONED : LITE_WITHDRAWN;
    }
    lease->waiting = false;
    lease->tries = 0;
    mark_target(lease, now, false);
    record_lease_holders(lease, reply);
    switch (reply->status) {
    case HM_OK:
        lease->hops = 0;
        return lease->withdrawing ? LITE_NOTHING : handle_lease_granted(lease, now, reply, answer);
    case HM_STALE:
        raise_version(lease, &reply->version);
        lease->next_at = now;
        return LITE_NOTHING;
    case HM_REPLAYED:
        if (lease->challenge != reply->challenge) {
            lease->challenge = reply->challenge;
            lease->next_at = now;
            return LITE_NOTHING;
        }
        return next_target(lease, now) ? LITE_SILENT : LITE_NOTHING;
    case HM_NOT_LEADER:
        if (answer && lease->hops++ < HOPS_MAX) {
            choose_target(lease, now);
            lease->next_at = now;
            return LITE_NOTHING;
        }
        return next_target(lease, now) ? LITE_SILENT : LITE_NOTHING;
    case HM_NOT_READY:
    case HM_FULL:
        return next_target(lease, now) ? LITE_SILENT : LITE_NOTHING;
    default:
        return handle_refusal(lease, now, reply);
    }
}

enum lite_lease_event lite_lease_receive(struct lite_lease *lease, hm_ms now,
                                         struct hm_bytes payload)
{
    struct hm_reader in = hm_reader_of(payload);
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    enum lite_lease_event news = LITE_NOTHING;
    (void)hm_get_bytes(&in, ENVELOPE_BYTES);
    while (news == LITE_NOTHING && hm_reader_left(&in) &&
           hm_message_decode(&in, &arena, &message) == HM_OK) {
        if (message.kind == HM_MSG_keepalive_reply) {
            news = handle_reply(lease, now, &message.keepalive_reply);
        }
    }
    return news;
}

void lite_lease_unreachable(struct lite_lease *lease, hm_ms now)
{
    if (lease->waiting) {
        lease->tries = TRIES;
        lease->next_at = now;
    }
}

void lite_lease_moved(struct lite_lease *lease, hm_ms now)
{
    lease->waiting = false; /* the answer would go to the old address */
    lease->tries = 0;
    lease->next_at = now;
    for (size_t i = 0; i < lease->holder_count + lease->join_count; i++) {
        /* Timeouts at the old address do not apply to the new address. */
        target_at(lease, i)->silent_until = target_at(lease, i)->silent_ms = 0;
    }
}

bool lite_lease_withdraw(struct lite_lease *lease, hm_ms now)
{
    if (!lease->cluster || lease->refused_wait_ms) {
        return false;
    }
    lease->withdrawing = true;
    lease->waiting = false;
    lease->tries = 0;
    lease->next_at = now;
    lease->give_up_at = now + WITHDRAW_MS;
    return true;
}
