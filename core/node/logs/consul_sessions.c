#include "core/node/logs/consul_sessions.h"

#include "core/node/logs/log_clock.h"
#include "core/node/logs/named_logs.h"
#include "core/state/consul_records.h"

#define LOOK_MS 500u
/* Ending a session scans all keys, and only the writer limits their number. One pass therefore
 * scans about as many keys as take 20 ms, and the next pass starts sooner if sessions remain. */
#define LOOK_KEYS    200000u
#define SESSION_KEYS 1000u /* the cost of a proposal, in keys */
#define AGAIN_MS     50u
/* A longer lock delay is forged: genuine delays last up to a minute. */
#define FORGED_MS   600000u
#define NAMES_BYTES (256u << 10) /* key bytes per write; the write contains each key twice */

struct timer {
    struct hm_id session;
    hm_ms renewed_at; /* last renewal, or when this leader first saw the session */
    bool is_over;     /* the session is being ended, and cannot be renewed any more */
};

struct hm_key_sessions {
    struct timer *timers; /* sorted by id */
    size_t count;
    uint64_t term; /* the term in which the timers are valid */
    hm_ms look_at;
};

/* Discards the timers from an earlier term of this node as the leader. */
static void begin_term(struct hm_node *node)
{
    struct hm_key_sessions *sessions = node->key_sessions;
    uint64_t term = hm_raft_term(node->control.raft);
    sessions->count = sessions->term == term ? sessions->count : 0;
    sessions->term = term;
}

void hm_key_sessions_answer(struct hm_node *node, struct hm_bytes question, struct hm_buf *out)
{
    struct hm_key_sessions *sessions = node->key_sessions;
    HM_LOCAL(hm_arena, arena);
    struct hm_message clock;
    if (hm_message_decode_only(question, HM_MSG_key_clock, &arena, &clock) != HM_OK) {
        return;
    }
    begin_term(node);
    struct timer *timer = HM_FIND(sessions->timers, sessions->count, known,
                                  hm_id_equal(&known->session, &clock.key_clock.session));
    if (timer && !timer->is_over) {
        timer->renewed_at = node->now;
    }
    clock.key_clock.version = hm_keys_version(&node->view->records);
    clock.key_clock.time_ms = hm_log_clock_now(node, &node->named_logs->events);
    hm_message_encode(out, &clock);
}

/* Returns true if the session has expired. Even the session of a removed member lasts for its
 * TTL: a partitioned machine is removed long before an application there releases its lock,
 * which it holds until renewals have failed for the TTL. */
static bool is_over(const struct hm_node *node, const struct hm_record *record,
                    const struct timer *timer, struct hm_arena *arena)
{
    struct hm_message session;
    if (hm_message_decode_only(record->value, HM_MSG_key_session, arena, &session) != HM_OK) {
        return true;
    }
    const struct hm_key_session *at = &session.key_session;
    bool is_removed =
        !hm_id_is_none(&at->node) && !hm_members_find(&node->view->members, &at->node);
    return timer->is_over ||
           ((at->ttl_ms || is_removed) &&
            node->now >= timer->renewed_at + (is_removed ? 1 : 2) * (hm_ms)at->ttl_ms);
}

/* If the proposal is lost, the next pass repeats it. */
static void propose(struct hm_node *node, const struct hm_request_write *write)
{
    HM_LOCAL(hm_buf, body);
    if (write->changes_count) {
        hm_message_encode(
            &body, &(struct hm_message){.kind = HM_MSG_request_write, .request_write = *write});
        (void)!hm_participant_propose(
            node->control.log, node->now,
            &(struct hm_submission){.session = node->id, .request = hm_buf_view(&body)});
    }
}

/* `late` is how long this node was paused, for example with its VM. No client could renew a
 * session meanwhile, so that time is not counted. */
static void end_sessions(struct hm_node *node, uint64_t time_ms, hm_ms late)
{
    struct hm_key_sessions *sessions = node->key_sessions;
    const struct hm_records *records = &node->view->records;
    struct hm_range range = hm_records_range(records, HM_SCOPE_KEY_SESSIONS);
    struct timer *timers = hm_resize(NULL, range.end - range.first, sizeof *timers);
    struct hm_range keys = hm_records_range(records, HM_SCOPE_KEYS);
    size_t at = 0, keys_read = 0;
    for (size_t i = range.first; i < range.end; i++) {
        HM_LOCAL(hm_arena, arena);
        const struct hm_record *record = records->items[i];
        struct timer timer = {.renewed_at = node->now};
        (void)!hm_id_parse((const char *)record->key.data, record->key.size, &timer.session);
        while (at < sessions->count &&
               hm_id_compare(&sessions->timers[at].session, &timer.session) < 0) {
            at++;
        }
        if (at < sessions->count && hm_id_equal(&sessions->timers[at].session, &timer.session)) {
            timer = sessions->timers[at];
            timer.renewed_at += late;
        }
        timer.is_over = is_over(node, record, &timer, &arena);
        if (timer.is_over && keys_read >= LOOK_KEYS) {
            sessions->look_at = node->now + AGAIN_MS;
        } else if (timer.is_over) {
            struct hm_request_write write;
            keys_read += keys.end - keys.first + SESSION_KEYS;
            hm_keys_begin(&write, &arena);
            hm_keys_end_session(records, record, time_ms, &arena, &write);
            propose(node, &write);
        }
        timers[i - range.first] = timer;
    }
    hm_free(sessions->timers);
    sessions->timers = timers;
    sessions->count = range.end - range.first;
}

static void end_delays(struct hm_node *node, uint64_t time_ms)
{
    const struct hm_records *records = &node->view->records;
    struct hm_range range = hm_records_range(records, HM_SCOPE_KEY_DELAYS);
    HM_LOCAL(hm_arena, arena);
    struct hm_request_write write;
    struct hm_message delay;
    size_t bytes = 0;
    hm_keys_begin(&write, &arena);
    for (size_t i = range.first; i < range.end && write.changes_count < HM_KEYS_CHANGES_MAX; i++) {
        const struct hm_record *record = records->items[i];
        if (hm_message_decode_only(record->value, HM_MSG_key_delay, &arena, &delay) != HM_OK ||
            delay.key_delay.until_ms <= time_ms || delay.key_delay.until_ms > time_ms + FORGED_MS) {
            bytes += record->key.size;
            if (bytes > NAMES_BYTES) {
                break;
            }
            hm_keys_change(records, HM_SCOPE_KEY_DELAYS, record->key, NULL, &arena, &write);
        }
    }
    propose(node, &write);
}

static void tick_key_sessions(struct hm_node *node)
{
    if (node->now >= node->key_sessions->look_at) {
        uint64_t time_ms = hm_log_clock_now(node, &node->named_logs->events);
        hm_ms late = node->now - node->key_sessions->look_at;
        node->key_sessions->look_at = node->now + LOOK_MS;
        begin_term(node);
        end_sessions(node, time_ms, late > LOOK_MS ? late : 0);
        end_delays(node, time_ms);
    }
}

static hm_ms key_sessions_deadline(const struct hm_node *node)
{
    return node->key_sessions->look_at;
}

static void free_key_sessions(struct hm_node *node)
{
    hm_free(node->key_sessions->timers);
}

const struct hm_subsystem hm_part_key_sessions = {
    .size = sizeof(struct hm_key_sessions),
    .phases = HM_IN_CLUSTER,
    .needs = HM_NEEDS_LEAD,
    .tick = tick_key_sessions,
    .deadline = key_sessions_deadline,
    .fini = free_key_sessions,
};
