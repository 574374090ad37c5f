#include "core/log/client_sessions.h"

#define SESSIONS_MAX 256u
/* Well below the age at which hm_list_machine refuses a new session. */
#define SESSION_AGE_MS (20u * 60u * 1000u)

struct hm_id hm_session_at(struct hm_id random, uint64_t log_ms)
{
    struct hm_id id = random;
    for (size_t i = 0; i < 6; i++) {
        id.bytes[i] = (uint8_t)(log_ms >> (40 - 8 * i));
    }
    id.bytes[6] = (uint8_t)((id.bytes[6] & 0x0f) | 0x70);
    id.bytes[8] = (uint8_t)((id.bytes[8] & 0x3f) | 0x80);
    return id;
}

static void assign_slot(struct hm_client_sessions *sessions, struct hm_client_session *session,
                        struct hm_request_id *out)
{
    session->open = session->open << 1 | 1;
    *out = (struct hm_request_id){.session = session->id,
                                  .seq = session->next_seq++,
                                  .slot = (uint32_t)(session - sessions->items) + 1};
}

/* Finds a slot for a new session. Reuses an old session without open requests, or appends. In a
 * full table, reuses any session without open requests. Returns NULL if there is none. */
static struct hm_client_session *find_slot(struct hm_client_sessions *sessions, hm_ms now)
{
    for (size_t i = 0; i < sessions->count; i++) {
        if (now - sessions->items[i].made_at >= SESSION_AGE_MS && sessions->items[i].open == 0) {
            return &sessions->items[i];
        }
    }
    if (sessions->count >= SESSIONS_MAX) {
        return HM_FIND(sessions->items, sessions->count, session, session->open == 0);
    }
    return &HM_APPEND(sessions->items, sessions->count);
}

bool hm_client_sessions_assign(struct hm_client_sessions *sessions, struct hm_random *random,
                               hm_ms now, const struct hm_name *log, uint64_t log_ms,
                               struct hm_request_id *out)
{
    uint32_t window = sessions->window ? sessions->window : HM_SESSION_WINDOW;
    hm_ms reported_at = now;
    uint64_t reported_ms = log_ms;
    HM_EACH(sessions->items, sessions->count, session) {
        if (!hm_name_equal(&session->log, log)) {
            continue;
        }
        if (now - session->made_at < SESSION_AGE_MS && !(session->open >> (window - 1))) {
            assign_slot(sessions, session, out);
            return true;
        }
        if (log_ms == HM_NEVER && now - session->reported_at < SESSION_AGE_MS) {
            reported_ms = session->log_ms;
            reported_at = session->reported_at;
        }
    }
    struct hm_client_session *session = reported_ms == HM_NEVER ? NULL : find_slot(sessions, now);
    if (session) {
        struct hm_id id = hm_session_at(hm_random_id(random), reported_ms + (now - reported_at));
        *session = (struct hm_client_session){.log = *log,
                                              .id = id,
                                              .next_seq = 1,
                                              .made_at = now,
                                              .log_ms = reported_ms,
                                              .reported_at = reported_at};
        assign_slot(sessions, session, out);
    }
    return session != NULL;
}

void hm_client_sessions_release(struct hm_client_sessions *sessions, hm_ms now,
                                const struct hm_request_id *request, enum hm_status status)
{
    if (request->slot) {
        HM_ASSERT(request->slot <= sessions->count);
        struct hm_client_session *session = &sessions->items[request->slot - 1];
        uint64_t back = session->next_seq - 1 - request->seq;
        /* A session keeps its slot while it has an open request. */
        HM_ASSERT(hm_id_equal(&session->id, &request->session));
        HM_ASSERT(back < HM_SESSION_WINDOW && (session->open >> back & 1));
        session->open &= ~(UINT64_C(1) << back);
        if (status == HM_SESSION_EXPIRED) {
            session->made_at = session->reported_at = now - SESSION_AGE_MS;
        }
    }
}

void hm_client_sessions_fini(struct hm_client_sessions *sessions)
{
    hm_free(sessions->items);
    *sessions = (struct hm_client_sessions){0};
}
