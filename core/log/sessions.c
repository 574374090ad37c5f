#include "core/log/sessions.h"

#include "core/base/memory.h"

/* All in log time. */
#define IDLE_MS  (60u * 60u * 1000u) /* idle time after which a session expires */
#define AGE_MS   (50u * 60u * 1000u) /* maximum age of a new session; less than IDLE_MS */
#define AHEAD_MS (10u * 60u * 1000u) /* tolerated lead of a client's clock */

uint64_t hm_session_made_at(const struct hm_id *session)
{
    uint64_t made_ms = 0;
    for (size_t i = 0; i < 6; i++) {
        made_ms = made_ms << 8 | session->bytes[i];
    }
    return made_ms;
}

/* Returns the index of `id`, or its insertion point. */
static size_t find_index(const struct hm_sessions *sessions, const struct hm_id *id)
{
    return HM_SEARCH(sessions->count, at, hm_id_compare(&sessions->items[at].id, id) < 0);
}

static struct hm_session *find_session(const struct hm_sessions *sessions, const struct hm_id *id)
{
    size_t at = find_index(sessions, id);
    bool is_found = at < sessions->count && hm_id_equal(&sessions->items[at].id, id);
    return is_found ? &sessions->items[at] : NULL;
}

/* Records a session's last use. `now_ms` can precede `oldest_ms` after a snapshot whose log time
 * is older than its sessions. */
static void use_session(struct hm_sessions *sessions, struct hm_session *session, uint64_t now_ms)
{
    session->used_ms = now_ms;
    sessions->oldest_ms = hm_min(now_ms, sessions->oldest_ms);
}

static struct hm_session *add_session(struct hm_sessions *sessions, const struct hm_id *id)
{
    size_t at = find_index(sessions, id);
    HM_ASSERT(sessions->count < HM_SESSIONS_MAX);
    HM_ASSERT(at == sessions->count || !hm_id_equal(&sessions->items[at].id, id));
    if (sessions->count == 0) {
        sessions->oldest_ms = UINT64_MAX;
    }
    HM_INSERT(sessions->items, sessions->count, at) = (struct hm_session){.id = *id};
    return &sessions->items[at];
}

enum hm_status hm_sessions_note(struct hm_sessions *sessions, const struct hm_id *id, uint64_t seq,
                                uint64_t now_ms)
{
    struct hm_session *session = find_session(sessions, id);
    if (!session && sessions->count >= HM_SESSIONS_MAX) {
        return HM_FULL;
    }
    if (!session) {
        session = add_session(sessions, id);
    }
    use_session(sessions, session, now_ms);
    if (seq > session->last_seq) {
        uint64_t step = seq - session->last_seq;
        session->window = step < HM_SESSION_WINDOW ? session->window << step : 0;
        session->refused = step < HM_SESSION_WINDOW ? session->refused << step : 0;
        session->window |= 1;
        session->last_seq = seq;
        session->last_status = HM_OK;
        session->last_index = 0;
        return HM_OK;
    }
    uint64_t back = session->last_seq - seq;
    if (back >= HM_SESSION_WINDOW) {
        return HM_SESSION_EXPIRED;
    }
    uint64_t bit = (uint64_t)1 << back;
    if (session->window & bit) {
        return HM_EXISTS;
    }
    session->window |= bit;
    return HM_OK;
}

void hm_sessions_answered(struct hm_sessions *sessions, const struct hm_id *id, uint64_t seq,
                          const struct hm_outcome *outcome)
{
    struct hm_session *session = find_session(sessions, id);
    uint64_t back = session ? session->last_seq - seq : HM_SESSION_WINDOW;
    if (back >= HM_SESSION_WINDOW) {
        return;
    }
    if (back == 0) {
        session->last_status = (uint16_t)outcome->status;
        session->last_index = outcome->index;
    }
    session->refused |= (uint64_t)(outcome->status != HM_OK) << back;
}

bool hm_sessions_refused(const struct hm_sessions *sessions, const struct hm_id *id, uint64_t seq)
{
    const struct hm_session *session = find_session(sessions, id);
    uint64_t back = session ? session->last_seq - seq : HM_SESSION_WINDOW;
    return back < HM_SESSION_WINDOW && (session->refused >> back & 1);
}

const struct hm_session *hm_sessions_find(const struct hm_sessions *sessions,
                                          const struct hm_id *id)
{
    return find_session(sessions, id);
}

void hm_sessions_begin(struct hm_sessions *sessions, const struct hm_id *id, uint64_t seq,
                       uint64_t now_ms)
{
    hm_sessions_remove(sessions, id);
    if (seq && sessions->count < HM_SESSIONS_MAX) {
        struct hm_session *session = add_session(sessions, id);
        session->last_seq = seq;
        session->window = 1;
        use_session(sessions, session, now_ms);
    }
}

void hm_sessions_remove(struct hm_sessions *sessions, const struct hm_id *id)
{
    struct hm_session *session = find_session(sessions, id);
    if (session) {
        HM_REMOVE(sessions->items, sessions->count, (size_t)(session - sessions->items), 1);
    }
}

void hm_sessions_expire(struct hm_sessions *sessions, uint64_t now_ms)
{
    uint64_t limit_ms = now_ms > IDLE_MS ? now_ms - IDLE_MS : 0;
    if (sessions->count == 0 || sessions->oldest_ms >= limit_ms) {
        return;
    }
    HM_FILTER(sessions->items, sessions->count, session, session->used_ms >= limit_ms);
    sessions->oldest_ms = HM_MIN_OF(sessions->items, sessions->count, session, session->used_ms);
}

enum hm_status hm_sessions_load(struct hm_sessions *sessions, const struct hm_session *items,
                                size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (hm_id_is_none(&items[i].id) ||
            (i && hm_id_compare(&items[i - 1].id, &items[i].id) >= 0)) {
            return HM_BAD_BYTES;
        }
    }
    hm_sessions_fini(sessions);
    sessions->items = hm_alloc(count, sizeof *items);
    sessions->count = count;
    sessions->oldest_ms = UINT64_MAX;
    for (size_t i = 0; i < count; i++) {
        sessions->items[i] = items[i];
        sessions->oldest_ms = hm_min(items[i].used_ms, sessions->oldest_ms);
    }
    return HM_OK;
}

void hm_sessions_fini(struct hm_sessions *sessions)
{
    hm_free(sessions->items);
    *sessions = (struct hm_sessions){0};
}

/* ---- a log without a state machine ---- */

/* Accepts a new session only if it was created recently. An expired session is older than that
 * limit, so it cannot be admitted again and its requests are never applied twice. */
static enum hm_status admit_session(void *, const struct hm_log_entry *entry)
{
    uint64_t made_ms = hm_session_made_at(&entry->session);
    if (hm_sessions_find(entry->sessions, &entry->session)) {
        return HM_OK;
    }
    bool recent = made_ms + AGE_MS > entry->time_ms && made_ms <= entry->time_ms + AHEAD_MS;
    return recent ? HM_OK : HM_SESSION_EXPIRED;
}

const struct hm_machine hm_list_machine = {.admit = admit_session};
