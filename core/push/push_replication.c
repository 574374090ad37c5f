#include "core/push/push_replication.h"

#include "core/service/host_config.h"

#include <stdlib.h>

/* Most clusters have three DNS servers, none of which should have to wait for the commit. */
#define FANOUT         3u
#define RETRY_MS       300u
#define RETRY_MAX_MS   5000u
#define TRIES_TO_WIDEN 2u /* unacknowledged pushes before another consumer is added */

void hm_push_init(struct hm_pusher *push, const struct hm_push_config *config, uint64_t seed)
{
    *push = (struct hm_pusher){.config = *config, .next_at = HM_NEVER};
    push->config.fanout = config->fanout ? config->fanout : FANOUT;
    hm_random_init(&push->random, seed);
}

void hm_push_fini(struct hm_pusher *push)
{
    hm_free(push->targets);
    hm_bytes_free(push->body);
    hm_outbox_fini(&push->outbox);
    *push = (struct hm_pusher){0};
}

static bool has_acked_current_version(const struct hm_pusher *push,
                                      const struct hm_push_target *target)
{
    return !hm_version_is_newer(&push->version, &target->acked);
}

static bool is_published(const struct hm_pusher *push)
{
    return push->version.boot || push->version.seq;
}

static bool is_self(const struct hm_push_target *target)
{
    return target->score == UINT64_MAX;
}

static void send_to(struct hm_pusher *push, const struct hm_peer *peer)
{
    struct hm_message message = HM_MSG(push);
    message.push.state = (struct hm_host_state){push->config.self, push->version, push->body};
    hm_outbox_send(&push->outbox, peer, &message);
}

/* Pushes to a selected consumer if a push is due. */
static void try_target(struct hm_pusher *push, hm_ms now, struct hm_push_target *target)
{
    if (has_acked_current_version(push, target)) {
        target->retry_at = HM_NEVER;
    } else if (now >= target->retry_at) {
        hm_ms wait = (hm_ms)hm_max(push->config.retry_ms, RETRY_MS) << hm_min(target->tries, 5);
        wait = hm_min(wait, RETRY_MAX_MS);
        send_to(push, &target->peer);
        target->tries++;
        target->retry_at = now + wait + hm_random_below(&push->random, wait / 8 + 1);
    }
    push->next_at = hm_min(push->next_at, target->retry_at);
}

/* Returns true if the target counts toward the fanout: it is a remote node and is not
 * unresponsive. */
static bool counts_toward_fanout(const struct hm_pusher *push, const struct hm_push_target *target)
{
    return !is_self(target) &&
           (has_acked_current_version(push, target) || target->tries <= TRIES_TO_WIDEN);
}

/* Selects more consumers of a role (a single bit) until config.fanout of them are responsive.
 * Always selects this node if it has the role. */
static void widen_reach(struct hm_pusher *push, hm_ms now, uint32_t role)
{
    size_t left_out = 0;
    size_t fine =
        HM_SUM(push->targets, push->count, target,
               target->reached && (target->roles & role) && counts_toward_fanout(push, target));
    HM_EACH(push->targets, push->count, target) {
        bool wanted = (target->roles & role) && (fine < push->config.fanout || is_self(target));
        if (wanted && !target->reached) {
            target->reached = true;
            if (counts_toward_fanout(push, target)) {
                fine++;
            }
            try_target(push, now, target);
        }
        if ((target->roles & role) && !target->reached) {
            left_out++;
        }
    }
    HM_ASSERT(left_out == 0 || fine >= push->config.fanout);
}

/* Called after every change. */
static void push_config(struct hm_pusher *push, hm_ms now)
{
    push->next_at = HM_NEVER;
    if (!is_published(push) || push->is_committed) {
        return;
    }
    for (size_t i = 0; i < push->count; i++) {
        if (push->targets[i].reached) {
            try_target(push, now, &push->targets[i]);
        }
    }
    for (uint32_t role = 0; push->roles >> role; role++) {
        widen_reach(push, now, 1u << role);
    }
}

/* ---- input ---- */

static int by_score(const void *a, const void *b)
{
    const struct hm_push_target *x = a;
    const struct hm_push_target *y = b;
    if (x->score != y->score) {
        return x->score > y->score ? -1 : 1;
    }
    return hm_id_compare(&x->peer.id, &y->peer.id);
}

/* Returns a target that has only an id and the score of that id. */
static struct hm_push_target rank_consumer(const struct hm_pusher *push, const struct hm_id *id)
{
    uint64_t score = hm_id_equal(id, &push->config.self)
                         ? UINT64_MAX
                         : hm_hash_id(hm_hash_id(0, &push->config.self), id);
    return (struct hm_push_target){.peer.id = *id, .score = score};
}

/* Returns the target with this id among the first `sorted_count` targets, or NULL. */
static struct hm_push_target *find_target(const struct hm_pusher *push, size_t sorted_count,
                                          const struct hm_id *id)
{
    struct hm_push_target key = rank_consumer(push, id);
    return sorted_count ? bsearch(&key, push->targets, sorted_count, sizeof key, by_score) : NULL;
}

void hm_push_set_consumers(struct hm_pusher *push, hm_ms now, size_t role_number,
                           const struct hm_peer *peers, size_t count)
{
    HM_ASSERT(role_number < HM_PUSH_ROLES_MAX);
    uint32_t role = 1u << role_number;
    size_t sorted_count = push->count;
    push->roles |= role;
    for (size_t i = 0; i < push->count; i++) {
        push->targets[i].roles &= ~role;
        push->targets[i].reached = false; /* the ranking may change */
    }
    for (size_t i = 0; i < count; i++) {
        struct hm_push_target *target = find_target(push, sorted_count, &peers[i].id);
        if (!target) {
            target = &HM_APPEND(push->targets, push->count);
            *target = rank_consumer(push, &peers[i].id);
        }
        target->peer = peers[i];
        target->roles |= role;
    }
    HM_FILTER(push->targets, push->count, one, one->roles);
    HM_SORT(push->targets, push->count, by_score);
    push_config(push, now);
}

enum hm_status hm_push_publish(struct hm_pusher *push, hm_ms now, const struct hm_host_state *state)
{
    if (!hm_version_is_newer(&state->version, &push->version)) {
        return HM_STALE;
    }
    struct hm_bytes body = hm_bytes_copy(state->config);
    hm_bytes_free(push->body);
    push->body = body;
    push->version = state->version;
    push->is_committed = false;
    for (size_t i = 0; i < push->count; i++) {
        push->targets[i].tries = 0;
        push->targets[i].retry_at = 0;
        push->targets[i].reached = false;
    }
    push_config(push, now);
    return HM_OK;
}

void hm_push_committed(struct hm_pusher *push, const struct hm_version *version)
{
    if (hm_version_is_same(version, &push->version)) {
        push->is_committed = true;
        push->next_at = HM_NEVER;
    }
}

void hm_push_pulled(struct hm_pusher *push, hm_ms now, const struct hm_peer *from,
                    struct hm_version known)
{
    struct hm_push_target *target = find_target(push, push->count, &from->id);
    if (!is_published(push) || !hm_version_is_newer(&push->version, &known)) {
        return;
    }
    if (target) {
        target->acked = known;
        target->tries = 0;
        target->retry_at = 0;
    }
    if (target && target->reached && !push->is_committed) {
        push_config(push, now);
    } else {
        send_to(push, from);
    }
}

enum hm_status hm_push_input(struct hm_pusher *push, hm_ms now, const struct hm_peer *from,
                             const struct hm_message *message)
{
    if (message->kind != HM_MSG_pushed) {
        return HM_BAD_ARGUMENT;
    }
    const struct hm_pushed *pushed = &message->pushed;
    struct hm_push_target *target = find_target(push, push->count, &from->id);
    if (!hm_id_equal(&pushed->host, &push->config.self) || !target ||
        !hm_version_is_newer(&pushed->version, &target->acked)) {
        return HM_STALE;
    }
    /* Clamp a bogus higher version, which would suppress later pushes. */
    bool is_false = hm_version_is_newer(&pushed->version, &push->version);
    target->acked = is_false ? push->version : pushed->version;
    push_config(push, now);
    return HM_OK;
}

/* ---- time ---- */

void hm_push_tick(struct hm_pusher *push, hm_ms now)
{
    if (now >= push->next_at) {
        push_config(push, now);
    }
}

hm_ms hm_push_deadline(const struct hm_pusher *push)
{
    return push->next_at;
}
