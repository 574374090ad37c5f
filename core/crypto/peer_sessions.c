#include "core/crypto/peer_sessions.h"

#include "core/base/memory.h"

#include <string.h>

void hm_peer_sessions_init(struct hm_peer_sessions *sessions, size_t known_max, uint64_t seed,
                           hm_knows_key *knows, void *context)
{
    HM_ASSERT(known_max >= 1 && known_max < HM_INDEX_END);
    *sessions = (struct hm_peer_sessions){.known = {.count_max = known_max},
                                          .unknown = {.count_max = HM_UNKNOWN_SESSIONS_MAX},
                                          .knows_key = knows,
                                          .context = context,
                                          .seed = seed};
}

static void free_session(struct hm_peer_session *session)
{
    hm_wipe(session, sizeof *session);
    hm_free(session);
}

static void clear_table(struct hm_session_table *table)
{
    HM_FREE_ALL(table->items, table->count, session, free_session(*session));
    hm_index_fini(&table->by_key);
    hm_index_fini(&table->by_label);
    *table = (struct hm_session_table){.count_max = table->count_max};
}

void hm_peer_sessions_clear(struct hm_peer_sessions *sessions)
{
    clear_table(&sessions->known);
    clear_table(&sessions->unknown);
}

bool hm_peer_sessions_knows(const struct hm_peer_sessions *sessions, const struct hm_id *id)
{
    struct hm_id key_id = hm_key_id_in(id);
    return !sessions->knows_key || sessions->knows_key(sessions->context, id, &key_id);
}

/* ---- searching ---- */

static uint64_t hash_key(const struct hm_peer_sessions *sessions, const struct hm_id *id)
{
    struct hm_id key_id = hm_key_id_in(id);
    return hm_hash_id(sessions->seed, &key_id);
}

static uint64_t hash_label(const struct hm_peer_sessions *sessions, uint32_t label)
{
    return hm_hash(sessions->seed, (struct hm_bytes){(const uint8_t *)&label, sizeof label});
}

/* Returns the next session with this hash, searching the known and then the unknown table. */
static struct hm_peer_session *next_session(const struct hm_peer_sessions *sessions, bool by_label,
                                            uint64_t hash, struct hm_session_cursor *cursor)
{
    const struct hm_session_table *tables[] = {&sessions->known, &sessions->unknown};
    for (; cursor->table < HM_COUNT(tables); cursor->table++, cursor->index_cursor = 0) {
        const struct hm_session_table *table = tables[cursor->table];
        uint32_t slot = hm_index_next(by_label ? &table->by_label : &table->by_key, hash,
                                      &cursor->index_cursor);
        if (slot != HM_INDEX_END) {
            return table->items[slot];
        }
    }
    return NULL;
}

struct hm_peer_session *hm_peer_sessions_next_of_key(const struct hm_peer_sessions *sessions,
                                                     const struct hm_id *id,
                                                     struct hm_session_cursor *cursor)
{
    struct hm_id key_id = hm_key_id_in(id);
    struct hm_peer_session *session;
    do {
        session = next_session(sessions, false, hash_key(sessions, id), cursor);
    } while (session && !hm_id_matches_key(&session->peer.id, &key_id));
    return session;
}

struct hm_peer_session *hm_peer_sessions_next_of_label(const struct hm_peer_sessions *sessions,
                                                       uint32_t label,
                                                       struct hm_session_cursor *cursor)
{
    struct hm_peer_session *session;
    do {
        session = next_session(sessions, true, hash_label(sessions, label), cursor);
    } while (session && session->in.label != label);
    return session;
}

struct hm_peer_session *hm_peer_sessions_find(const struct hm_peer_sessions *sessions,
                                              const struct hm_id *id, uint64_t salt)
{
    struct hm_session_cursor cursor = {0};
    struct hm_peer_session *session;
    do {
        session = hm_peer_sessions_next_of_key(sessions, id, &cursor);
    } while (session && !(session->peer.salt == salt && hm_id_equal(&session->peer.id, id)));
    return session;
}

/* ---- adding and evicting ---- */

/* Takes a session out of its table; the caller owns it. */
static struct hm_peer_session *detach_session(const struct hm_peer_sessions *sessions,
                                              struct hm_session_table *table, uint32_t slot)
{
    struct hm_peer_session *session = table->items[slot];
    uint32_t last = (uint32_t)--table->count;
    hm_index_remove(&table->by_key, hash_key(sessions, &session->peer.id), slot);
    hm_index_remove(&table->by_label, hash_label(sessions, session->in.label), slot);
    if (slot != last) {
        const struct hm_peer_session *moved = table->items[slot] = table->items[last];
        hm_index_move(&table->by_key, hash_key(sessions, &moved->peer.id), last, slot);
        hm_index_move(&table->by_label, hash_label(sessions, moved->in.label), last, slot);
    }
    return session;
}

static uint32_t choose_less_recently_used(const struct hm_session_table *table, uint32_t idlest,
                                          uint32_t slot)
{
    return idlest == HM_INDEX_END || table->items[slot]->last_use < table->items[idlest]->last_use
               ? slot
               : idlest;
}

/* Returns the slot to evict before a session of node `id` is added, or HM_INDEX_END if there is
 * space. A key at its limit evicts its own session, so that one compromised node cannot fill the
 * table. */
static uint32_t find_victim(const struct hm_peer_sessions *sessions,
                            const struct hm_session_table *table, const struct hm_id *id)
{
    const struct hm_id key_id = hm_key_id_in(id);
    const uint64_t hash = hash_key(sessions, id);
    uint32_t idlest = HM_INDEX_END;
    size_t cursor = 0;
    size_t count = 0;
    for (uint32_t slot; (slot = hm_index_next(&table->by_key, hash, &cursor)) != HM_INDEX_END;) {
        if (hm_id_matches_key(&table->items[slot]->peer.id, &key_id)) {
            idlest = choose_less_recently_used(table, idlest, slot);
            count++;
        }
    }
    if (count >= HM_KEY_SESSIONS_MAX) {
        return idlest;
    }
    if (table->count < table->count_max) {
        return HM_INDEX_END;
    }
    for (uint32_t slot = 0; slot < table->count; slot++) {
        idlest = choose_less_recently_used(table, idlest, slot);
    }
    return idlest;
}

/* Puts a session into the table for known or for unknown keys, which then owns it. */
static void attach_session(struct hm_peer_sessions *sessions, struct hm_peer_session *session,
                           bool is_known)
{
    struct hm_session_table *table = is_known ? &sessions->known : &sessions->unknown;
    uint32_t slot = find_victim(sessions, table, &session->peer.id);
    if (slot != HM_INDEX_END) {
        struct hm_peer_session *victim = detach_session(sessions, table, slot);
        /* The victim's node may have been admitted since its session began. */
        if (!is_known && hm_peer_sessions_knows(sessions, &victim->peer.id)) {
            attach_session(sessions, victim, true);
        } else {
            free_session(victim);
        }
    }
    session->is_known = is_known;
    slot = (uint32_t)table->count;
    HM_APPEND(table->items, table->count) = session;
    hm_index_add(&table->by_key, hash_key(sessions, &session->peer.id), slot);
    hm_index_add(&table->by_label, hash_label(sessions, session->in.label), slot);
    HM_ASSERT(table->count <= table->count_max);
}

struct hm_peer_session *hm_peer_sessions_add(struct hm_peer_sessions *sessions,
                                             const struct hm_peer_session *session)
{
    struct hm_peer_session *copy = hm_alloc(1, sizeof *copy);
    *copy = *session;
    attach_session(sessions, copy, hm_peer_sessions_knows(sessions, &copy->peer.id));
    return copy;
}

/* ---- the anti-replay window ---- */

static bool is_replay(const struct hm_peer_session *session, uint64_t counter)
{
    if (counter > session->highest) {
        return false;
    }
    uint64_t bit = counter % HM_SEAL_WINDOW_FRAMES;
    return session->highest - counter >= HM_SEAL_WINDOW_FRAMES ||
           session->window[bit / 64] >> (bit % 64) & 1;
}

static void advance_window(struct hm_peer_session *session, uint64_t counter)
{
    if (counter - session->highest >= HM_SEAL_WINDOW_FRAMES) {
        memset(session->window, 0, sizeof session->window);
    } else {
        for (uint64_t skipped = session->highest + 1; skipped < counter; skipped++) {
            uint64_t bit = skipped % HM_SEAL_WINDOW_FRAMES;
            session->window[bit / 64] &= ~(UINT64_C(1) << (bit % 64));
        }
    }
    session->highest = counter;
}

bool hm_peer_sessions_accept(struct hm_peer_sessions *sessions, struct hm_peer_session *session,
                             uint64_t counter)
{
    if (is_replay(session, counter)) {
        return false;
    }
    if (counter > session->highest) {
        advance_window(session, counter);
    }
    uint64_t bit = counter % HM_SEAL_WINDOW_FRAMES;
    session->window[bit / 64] |= UINT64_C(1) << (bit % 64);
    session->last_use = ++sessions->uses;
    return true;
}
