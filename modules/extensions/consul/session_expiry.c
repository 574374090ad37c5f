/* The control side of the Consul API. The leader ends the sessions that are not renewed, and the
 * sessions of removed members. Renewals are tracked only in the leader's memory, so that they do
 * not fill the log. A new leader therefore restarts the timer of every session. */
#include "modules/extensions/consul/records.h"

#include <hivemind/control.h>

#define SCAN_MS 500u
/* Ending a session scans all keys, and only the writer limits their number. One pass therefore
 * scans about as many keys as take 20 ms, and the next pass starts sooner if sessions remain. */
#define SCAN_KEYS    200000u
#define SESSION_KEYS 1000u /* estimated cost of one proposal, as a number of keys read */
#define RETRY_MS     50u
/* A longer lock delay is forged: genuine delays last up to a minute. */
#define LOCK_DELAY_MAX_MS 600000u
/* Maximum key bytes per write; the write contains each key twice. */
#define NAMES_BYTES (256u << 10)

struct timer {
    struct hm_id session;
    hm_ms renewed_at;         /* last renewal, or when this leader first saw the session */
    bool has_session_expired; /* the session is being ended, and cannot be renewed any more */
};

struct sessions {
    struct timer *timers; /* sorted by id */
    size_t count;
    uint64_t term; /* the Raft term in which the timers are valid */
    hm_ms scan_at;
};

/* Discards the timers from an earlier term of this node as the leader. */
static void begin_term(struct sessions *sessions, uint64_t term)
{
    if (sessions->term != term) {
        sessions->count = 0;
    }
    sessions->term = term;
}

/* Replies with the version of the records and the log time, and renews a session. */
static void on_query(struct hm_module_ctx *ctx, uint64_t term, struct hm_bytes request,
                     struct hm_buf *reply)
{
    struct sessions *sessions = hm_module_state(ctx);
    struct hm_consul_clock clock;
    if (!hm_consul_clock_decode(request, NULL, &clock)) {
        return;
    }
    begin_term(sessions, term);
    struct timer *timer = HM_FIND(sessions->timers, sessions->count, known,
                                  hm_id_equal(&known->session, &clock.session));
    if (timer && !timer->has_session_expired) {
        timer->renewed_at = hm_module_now(ctx);
    }
    clock.version = hm_consul_keys_version(hm_module_records(ctx));
    clock.time_ms = hm_module_leader_time_ms(ctx);
    hm_consul_clock_encode(&clock, reply);
}

/* Returns true if the session has expired. Even the session of a removed member lasts for its
 * TTL: a partitioned machine is removed long before an application there releases its lock,
 * which it holds until renewals have failed for the TTL. */
static bool has_session_expired(const struct hm_module_ctx *ctx, const struct hm_record *record,
                                const struct timer *timer)
{
    struct hm_consul_session session;
    if (timer->has_session_expired || !hm_consul_session_decode(record->value, NULL, &session)) {
        return true;
    }
    bool is_removed = !hm_id_is_none(&session.node) && !hm_module_find_member(ctx, &session.node);
    hm_ms lifetime_ms = (is_removed ? 1 : 2) * (hm_ms)session.ttl_ms;
    return (session.ttl_ms || is_removed) && hm_module_now(ctx) >= timer->renewed_at + lifetime_ms;
}

/* If the proposal is lost, the next pass repeats it. */
static void propose_expiry(struct hm_module_ctx *ctx, const struct hm_request_write *write)
{
    struct hm_module_write view = hm_consul_keys_module_write(write);
    if (write->changes_count) {
        hm_module_propose(ctx, &view);
    }
}

/* `late` is how long this node was paused, for example with its VM. No client could renew a
 * session meanwhile, so that time is not counted. */
static void end_sessions(struct hm_module_ctx *ctx, uint64_t time_ms, hm_ms late)
{
    struct sessions *sessions = hm_module_state(ctx);
    const struct hm_records *records = hm_module_records(ctx);
    struct hm_range range = hm_records_range(records, HM_SCOPE_KEY_SESSIONS);
    struct timer *timers = hm_resize(NULL, range.end - range.first, sizeof *timers);
    struct hm_range keys = hm_records_range(records, HM_SCOPE_KEYS);
    size_t at = 0, keys_read = 0;
    for (size_t i = range.first; i < range.end; i++) {
        HM_LOCAL(hm_arena, arena);
        const struct hm_record *record = records->items[i];
        struct timer timer = {.renewed_at = hm_module_now(ctx)};
        (void)!hm_id_parse((const char *)record->key.data, record->key.size, &timer.session);
        while (at < sessions->count &&
               hm_id_compare(&sessions->timers[at].session, &timer.session) < 0) {
            at++;
        }
        if (at < sessions->count && hm_id_equal(&sessions->timers[at].session, &timer.session)) {
            timer = sessions->timers[at];
            timer.renewed_at += late;
        }
        timer.has_session_expired = has_session_expired(ctx, record, &timer);
        if (timer.has_session_expired && keys_read >= SCAN_KEYS) {
            sessions->scan_at = hm_module_now(ctx) + RETRY_MS;
        } else if (timer.has_session_expired) {
            struct hm_request_write write;
            keys_read += keys.end - keys.first + SESSION_KEYS;
            hm_write_begin(&write, &arena);
            hm_consul_keys_end_session(records, record, time_ms, &arena, &write);
            propose_expiry(ctx, &write);
        }
        timers[i - range.first] = timer;
    }
    hm_free(sessions->timers);
    sessions->timers = timers;
    sessions->count = range.end - range.first;
}

static void end_delays(struct hm_module_ctx *ctx, uint64_t time_ms)
{
    const struct hm_records *records = hm_module_records(ctx);
    struct hm_range range = hm_records_range(records, HM_SCOPE_KEY_DELAYS);
    HM_LOCAL(hm_arena, arena);
    struct hm_request_write write;
    struct hm_consul_delay delay;
    size_t bytes = 0;
    hm_write_begin(&write, &arena);
    for (size_t i = range.first; i < range.end && write.changes_count < HM_WRITE_CHANGES_MAX; i++) {
        const struct hm_record *record = records->items[i];
        if (!hm_consul_delay_decode(record->value, NULL, &delay) || delay.until_ms <= time_ms ||
            delay.until_ms > time_ms + LOCK_DELAY_MAX_MS) {
            bytes += record->key.size;
            if (bytes > NAMES_BYTES) {
                break;
            }
            hm_write_change(records, HM_SCOPE_KEY_DELAYS, record->key, NULL, &arena, &write);
        }
    }
    propose_expiry(ctx, &write);
}

static void on_lead_tick(struct hm_module_ctx *ctx, hm_ms now, uint64_t term)
{
    struct sessions *sessions = hm_module_state(ctx);
    if (now >= sessions->scan_at) {
        uint64_t time_ms = hm_module_leader_time_ms(ctx);
        hm_ms late = now - sessions->scan_at;
        sessions->scan_at = now + SCAN_MS;
        begin_term(sessions, term);
        end_sessions(ctx, time_ms, late > SCAN_MS ? late : 0);
        end_delays(ctx, time_ms);
    }
}

static void on_fini(struct hm_module_ctx *ctx)
{
    struct sessions *sessions = hm_module_state(ctx);
    hm_free(sessions->timers);
}

static const struct hm_scope_rules scopes[] = {
    {.name = HM_SCOPE_KEYS, .records_max = 8192, .is_secret = true},
    {.name = HM_SCOPE_KEY_SESSIONS, .records_max = 2048, .is_secret = true},
    {.name = HM_SCOPE_KEY_DELAYS, .is_secret = true},
    {0},
};

extern const struct hm_control_hooks hm_consul_control_hooks;

const struct hm_control_hooks hm_consul_control_hooks = {
    .abi = HM_ABI,
    .role = "http",
    .scopes = scopes,
    .state_size = sizeof(struct sessions),
    .lead_tick = on_lead_tick,
    .query = on_query,
    .fini = on_fini,
};
