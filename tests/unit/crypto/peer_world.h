/* Processes that exchange datagrams (peer_seal.h) in memory, and an insider: an attacker who has
 * the cluster key, a node key of its own, and all public values. For unit tests and the fuzzer. */
#pragma once

#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/crypto/peer_seal.h"
#include "core/crypto/seal_internal.h"

#include <string.h>

#define PEER_CLUSTER 42u
#define KNOWN_MAX    64u /* sessions of known keys */

struct peer {
    struct hm_key key;
    struct hm_node_key own;
    struct hm_id id;
    struct hm_sealer sealer;
    struct hm_peer_seal seal;
    struct hm_peer_frame opened; /* the last frame that opened */
    struct hm_buf plain;         /* its payload */
};

static const struct hm_key peer_cluster_key = {{7}};

/* Known nodes have key numbers below 256. The first byte of their ids tells them apart here. */
static inline bool is_known_peer(void *, const struct hm_id *id, const struct hm_id *)
{
    return id->bytes[0] == 1;
}

static inline void peer_init(struct peer *peer, const struct hm_key *key, uint16_t key_number,
                             uint64_t salt)
{
    *peer = (struct peer){.key = *key};
    hm_node_key_init(&peer->own,
                     (uint8_t[HM_KEY_BYTES]){(uint8_t)key_number, (uint8_t)(key_number >> 8)});
    peer->id = hm_node_key_name(&peer->own, (struct hm_id){{key_number < 256}});
    hm_sealer_init(&peer->sealer, key, salt);
    peer->seal = (struct hm_peer_seal){
        .key = &peer->key, .sealer = &peer->sealer, .own = &peer->own, .self = &peer->id};
    hm_peer_sessions_init(&peer->seal.sessions, KNOWN_MAX, salt, is_known_peer, NULL);
}

static inline void peer_fini(struct peer *peer)
{
    hm_peer_seal_fini(&peer->seal);
    hm_buf_fini(&peer->plain);
}

/* Opens a frame in a new turn of the event loop. */
static inline enum hm_status peer_open(struct peer *peer, const struct hm_buf *frame)
{
    hm_buf_clear(&peer->plain);
    peer->seal.known_agreements = peer->seal.unknown_agreements = 0;
    enum hm_status status =
        hm_peer_open(&peer->seal, hm_buf_view(frame), &peer->opened, &peer->plain);
    HM_ASSERT(status == HM_OK || peer->plain.size == 0);
    return status;
}

static inline struct hm_peer_session *session_with(const struct peer *peer,
                                                   const struct peer *other)
{
    return hm_peer_sessions_find(&peer->seal.sessions, &other->id, other->sealer.salt);
}

/* A hello and its answer: `from` gets a session with `to`. */
static inline void peer_greet(struct peer *from, struct peer *to)
{
    HM_LOCAL(hm_buf, frame);
    hm_peer_seal_hello(&from->seal, PEER_CLUSTER, &to->id, 12345, &frame);
    HM_ASSERT(peer_open(to, &frame) == HM_OK && to->opened.kind == HM_PEER_HELLO_OR_FULL);
    hm_buf_clear(&frame);
    HM_ASSERT(hm_peer_seal_answer(&to->seal, PEER_CLUSTER, &to->opened, &frame) == HM_OK);
    HM_ASSERT(peer_open(from, &frame) == HM_OK && from->opened.kind == HM_PEER_ANSWER);
    HM_ASSERT(from->opened.named_salt == 12345 && from->opened.session == session_with(from, to));
}

static inline void put_peer_payload(const struct peer *from, struct hm_buf *out)
{
    hm_buf_append(out, from->id.bytes, sizeof from->id.bytes);
    hm_put_u8(out, 0);
    hm_buf_append_text(out, "ping");
}

/* Replaces `frame` with a full or brief frame. */
static inline void peer_seal(struct peer *from, const struct peer *to, uint64_t cluster, bool brief,
                             struct hm_buf *frame)
{
    HM_LOCAL(hm_buf, payload);
    put_peer_payload(from, &payload);
    hm_buf_clear(frame);
    (brief ? hm_peer_seal_brief : hm_peer_seal_full)(&from->seal, cluster, session_with(from, to),
                                                     hm_buf_view(&payload), frame);
}

/* Does a payload arrive unchanged, and in its sender's name? */
static inline bool peer_delivers(struct peer *from, struct peer *to, bool brief)
{
    HM_LOCAL(hm_buf, frame);
    HM_LOCAL(hm_buf, payload);
    put_peer_payload(from, &payload);
    peer_seal(from, to, PEER_CLUSTER, brief, &frame);
    return peer_open(to, &frame) == HM_OK && to->opened.kind == HM_PEER_PAYLOAD &&
           to->opened.cluster == PEER_CLUSTER &&
           hm_bytes_equal(hm_buf_view(&to->plain), hm_buf_view(&payload));
}

/* Gives both peers a session with the other. */
static inline void peer_connect(struct peer *from, struct peer *to)
{
    peer_greet(from, to);
    HM_ASSERT(peer_delivers(from, to, false));
}

/* ---- the insider ---- */

#define FORGERY_CHOICE_BYTES 32

/* Seals one frame for `target`, with every field chosen by `choices`: as the victim's or the
 * insider's own value, or as any value. */
static inline void forge_frame(struct peer *insider, const struct peer *victim,
                               const struct peer *target, struct hm_reader *choices,
                               struct hm_buf *frame)
{
    static const uint8_t kinds[] = {HM_FRAME_HELLO, HM_FRAME_ANSWER, HM_FRAME_FULL, HM_FRAME_BRIEF};
    const uint8_t kind = kinds[hm_get_u8(choices) % HM_COUNT(kinds)];
    const uint8_t pick = hm_get_u8(choices);
    const uint64_t any_salt = hm_get_u64(choices);
    const uint64_t any_counter = hm_get_u64(choices) % (HM_SEAL_COUNTER_MAX - 1);
    const uint64_t cluster = hm_get_u64(choices);
    const uint64_t salts[] = {victim->sealer.salt, victim->sealer.salt ^ any_salt << 32,
                              target->sealer.salt, any_salt};
    const uint64_t counters[] = {HM_SEAL_COUNTER_MAX - 2, victim->sealer.counter,
                                 victim->sealer.counter + HM_SEAL_WINDOW_FRAMES, any_counter};

    /* A process with the insider's secret key, which may claim the victim's public key and id. */
    struct peer forger;
    peer_init(&forger, &insider->key, 0, salts[pick & 3]);
    forger.own = insider->own;
    forger.id = insider->id;
    memcpy(forger.seal.cache, insider->seal.cache, sizeof forger.seal.cache);
    forger.seal.sessions.seed = insider->seal.sessions.seed;
    if (pick & 4) {
        memcpy(forger.own.public_key, victim->own.public_key, HM_PUBLIC_KEY_BYTES);
        forger.id = victim->id;
    }
    struct hm_peer_frame question = {.kind = HM_PEER_HELLO_OR_FULL,
                                     .named_salt = victim->sealer.salt};
    question.sender = (struct hm_endpoint){.id = target->id, .salt = target->sealer.salt};
    memcpy(question.sender.public_key, target->own.public_key, HM_PUBLIC_KEY_BYTES);
    question.sender.salt ^= (pick & 0xc0) == 0xc0 ? any_salt : 0;

    /* The insider's best session keys: those of the target's session with the forger, if the forger
     * is honest about its key. The label is the victim's, as seen on the wire. */
    const struct hm_peer_session *real = session_with(target, &forger);
    struct hm_peer_session session = {.peer = question.sender};
    session.out = real && !(pick & 4) ? real->in : session_with(insider, target)->out;
    session.out.label = pick & 32 ? session_with(victim, target)->out.label : session.out.label;

    HM_LOCAL(hm_buf, payload);
    put_peer_payload(victim, &payload);
    forger.sealer.counter = counters[pick >> 3 & 3];
    hm_buf_clear(frame);
    if (kind == HM_FRAME_HELLO) {
        hm_peer_seal_hello(&forger.seal, cluster, &target->id, question.sender.salt, frame);
    } else if (kind == HM_FRAME_ANSWER) {
        HM_ASSERT(hm_peer_seal_answer(&forger.seal, cluster, &question, frame) == HM_OK);
    } else {
        (kind == HM_FRAME_BRIEF ? hm_peer_seal_brief : hm_peer_seal_full)(
            &forger.seal, cluster, &session, hm_buf_view(&payload), frame);
    }
    peer_fini(&forger);
}

/* Has the target handle one forged frame. Asserts that the frame neither counts as the victim's nor
 * changes the victim's session, and that the next honest frames open. Returns how it was handled.
 */
static inline enum hm_status attack_once(struct peer *insider, struct peer *victim,
                                         struct peer *target, struct hm_reader *choices)
{
    HM_LOCAL(hm_buf, frame);
    struct hm_peer_session before;
    memcpy(&before, session_with(target, victim), sizeof before);
    forge_frame(insider, victim, target, choices, &frame);
    enum hm_status status = peer_open(target, &frame);
    if (status == HM_OK && target->opened.kind == HM_PEER_HELLO_OR_FULL) {
        hm_buf_clear(&frame);
        HM_ASSERT(hm_peer_seal_answer(&target->seal, PEER_CLUSTER, &target->opened, &frame) ==
                  HM_OK);
    } else if (status == HM_OK) {
        HM_ASSERT(hm_id_equal(&target->opened.session->peer.id, &insider->id));
        HM_ASSERT(target->plain.size == 0 ||
                  !memcmp(target->plain.data, &insider->id, sizeof insider->id));
    }
    const struct hm_peer_session *after = session_with(target, victim);
    HM_ASSERT(after && memcmp(after, &before, sizeof before) == 0);
    HM_ASSERT(peer_delivers(victim, target, true) && peer_delivers(victim, target, false));
    HM_ASSERT(peer_delivers(target, victim, true));
    return status;
}
