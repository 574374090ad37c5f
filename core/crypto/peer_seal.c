#include "core/crypto/peer_seal.h"

#include "core/crypto/seal_internal.h"

#include <sodium.h>
#include <string.h>

#define NUMBER_BYTES 4 /* size of the part of a node id that precedes the key id */
#define SALT_BYTES   8
#define LABEL_BYTES  4

_Static_assert(crypto_kx_SESSIONKEYBYTES == HM_KEY_BYTES, "secret");

/* ---- keys ---- */

/* Computes the secret that two node keys share. False: the public key is invalid, or of low order.
 */
static bool exchange_keys(const struct hm_node_key *own,
                          const uint8_t public_key[HM_PUBLIC_KEY_BYTES],
                          uint8_t secret[HM_KEY_BYTES])
{
    uint8_t own_public[crypto_kx_PUBLICKEYBYTES];
    uint8_t own_secret[crypto_kx_SECRETKEYBYTES];
    uint8_t peer_public[crypto_kx_PUBLICKEYBYTES];
    uint8_t unused[crypto_kx_SESSIONKEYBYTES];
    if (crypto_sign_ed25519_pk_to_curve25519(peer_public, public_key) != 0) {
        return false;
    }
    crypto_sign_ed25519_sk_to_curve25519(own_secret, own->secret);
    crypto_scalarmult_base(own_public, own_secret);
    /* Both sides use the client-to-server key. Two processes with the same key both act as
     * clients. */
    int failed =
        memcmp(own->public_key, public_key, HM_PUBLIC_KEY_BYTES) <= 0
            ? crypto_kx_client_session_keys(unused, secret, own_public, own_secret, peer_public)
            : crypto_kx_server_session_keys(secret, unused, own_public, own_secret, peer_public);
    hm_wipe(own_secret, sizeof own_secret);
    hm_wipe(unused, sizeof unused);
    return !failed;
}

static bool has_public_key(const struct hm_endpoint *endpoint, const uint8_t *public_key)
{
    return memcmp(endpoint->public_key, public_key, HM_PUBLIC_KEY_BYTES) == 0;
}

/* Finds the secret for a peer's key in a session or in the cache, or else computes it. */
static enum hm_status find_secret(struct hm_peer_seal *seal, const struct hm_endpoint *peer,
                                  uint8_t secret[HM_KEY_BYTES])
{
    if (seal->is_impostor && seal->is_impostor(seal->sessions.context, peer->public_key)) {
        return HM_DENIED;
    }
    struct hm_session_cursor cursor = {0};
    const struct hm_peer_session *sibling =
        hm_peer_sessions_next_of_key(&seal->sessions, &peer->id, &cursor);
    if (sibling) {
        memcpy(secret, sibling->secret, HM_KEY_BYTES);
        /* Reject a key ID collision, because the tables could not distinguish the sessions. */
        return has_public_key(peer, sibling->peer.public_key) ? HM_OK : HM_DENIED;
    }
    struct hm_id key_id = hm_key_id_in(&peer->id);
    struct hm_key_agreement *cached =
        &seal->cache[hm_hash_id(seal->sessions.seed, &key_id) % HM_COUNT(seal->cache)];
    if (!cached->is_valid || !has_public_key(peer, cached->public_key)) {
        bool is_known = hm_peer_sessions_knows(&seal->sessions, &peer->id);
        unsigned *spent = is_known ? &seal->known_agreements : &seal->unknown_agreements;
        if (*spent >= (is_known ? HM_KNOWN_AGREEMENTS_MAX : HM_UNKNOWN_AGREEMENTS_MAX)) {
            return HM_BUSY;
        }
        ++*spent;
        memcpy(cached->public_key, peer->public_key, HM_PUBLIC_KEY_BYTES);
        cached->is_valid = exchange_keys(seal->own, peer->public_key, cached->secret);
    }
    memcpy(secret, cached->secret, HM_KEY_BYTES);
    return cached->is_valid ? HM_OK : HM_DENIED;
}

static void hash_endpoint(crypto_generichash_state *state, const struct hm_endpoint *endpoint)
{
    uint8_t salt[SALT_BYTES];
    hm_seal_put_le(salt, endpoint->salt, sizeof salt);
    crypto_generichash_update(state, endpoint->public_key, sizeof endpoint->public_key);
    crypto_generichash_update(state, endpoint->id.bytes, sizeof endpoint->id.bytes);
    crypto_generichash_update(state, salt, sizeof salt);
}

static void derive_direction(const uint8_t cluster_key[HM_KEY_BYTES],
                             const uint8_t secret[HM_KEY_BYTES], const struct hm_endpoint *from,
                             const struct hm_endpoint *to, struct hm_session_direction *out)
{
    static const char context[] = "hivemind datagram session";
    uint8_t derived[HM_KEY_BYTES + LABEL_BYTES];
    crypto_generichash_state state;
    crypto_generichash_init(&state, cluster_key, HM_KEY_BYTES, sizeof derived);
    crypto_generichash_update(&state, (const uint8_t *)context, sizeof context - 1);
    crypto_generichash_update(&state, secret, HM_KEY_BYTES);
    hash_endpoint(&state, from);
    hash_endpoint(&state, to);
    crypto_generichash_final(&state, derived, sizeof derived);
    memcpy(out->key, derived, HM_KEY_BYTES);
    out->label = (uint32_t)hm_seal_get_le(derived + HM_KEY_BYTES, LABEL_BYTES);
    hm_wipe(derived, sizeof derived);
    hm_wipe(&state, sizeof state);
}

/* Derives a session that is in no table. `peer_key` is the cluster key that the peer seals with.
 * The caller wipes `out`, also after a failure. */
static enum hm_status derive_session(struct hm_peer_seal *seal, const struct hm_endpoint *peer,
                                     const uint8_t peer_key[HM_KEY_BYTES],
                                     struct hm_peer_session *out)
{
    struct hm_endpoint self = {.id = *seal->self, .salt = seal->sealer->salt};
    memcpy(self.public_key, seal->own->public_key, sizeof self.public_key);
    *out = (struct hm_peer_session){.peer = *peer};
    enum hm_status status = find_secret(seal, peer, out->secret);
    if (status == HM_OK) {
        derive_direction(peer_key, out->secret, peer, &self, &out->in);
        derive_direction(seal->key->bytes, out->secret, &self, peer, &out->out);
    }
    return status;
}

/* ---- associated data ---- */

struct context {
    uint8_t bytes[HM_SEAL_HEADER_BYTES + sizeof(struct hm_id)];
};

static struct hm_bytes make_introduction_context(struct context *context, const uint8_t *header,
                                                 const struct hm_id *receiver)
{
    memcpy(context->bytes, header, HM_SEAL_HEADER_BYTES);
    memcpy(context->bytes + HM_SEAL_HEADER_BYTES, receiver->bytes, sizeof receiver->bytes);
    return (struct hm_bytes){context->bytes, sizeof context->bytes};
}

static struct hm_bytes make_brief_context(struct context *context, const uint8_t *header,
                                          uint64_t cluster)
{
    memcpy(context->bytes, header, HM_SEAL_BRIEF_BYTES);
    hm_seal_put_le(context->bytes + HM_SEAL_BRIEF_BYTES, cluster, sizeof cluster);
    return (struct hm_bytes){context->bytes, HM_SEAL_BRIEF_BYTES + sizeof cluster};
}

/* ---- sealing ---- */

/* Writes the first HM_SEAL_HELLO_BYTES of a frame, and returns the frame's counter. */
static uint64_t put_introduction(struct hm_peer_seal *seal, uint8_t kind, uint64_t cluster,
                                 const struct hm_id *to, uint64_t named_salt, uint8_t *frame)
{
    struct context context;
    uint8_t plain[HM_INTRODUCTION_BYTES];
    uint64_t counter = hm_seal_put_header(seal->sealer, kind, cluster, frame);
    memcpy(plain, seal->self->bytes, NUMBER_BYTES);
    memcpy(plain + NUMBER_BYTES, seal->own->public_key, HM_PUBLIC_KEY_BYTES);
    hm_seal_put_le(plain + NUMBER_BYTES + HM_PUBLIC_KEY_BYTES, named_salt, SALT_BYTES);
    hm_seal_seal(seal->sealer->subkey, counter, make_introduction_context(&context, frame, to),
                 (struct hm_bytes){plain, sizeof plain}, frame + HM_SEAL_HEADER_BYTES);
    return counter;
}

static void put_session_frame(struct hm_peer_seal *seal, uint8_t kind, uint64_t cluster,
                              const struct hm_peer_session *session, struct hm_bytes body,
                              struct hm_buf *out)
{
    uint8_t *frame = hm_buf_extend(out, HM_SEAL_HELLO_BYTES + body.size + HM_SEAL_TAG_BYTES);
    uint64_t counter =
        put_introduction(seal, kind, cluster, &session->peer.id, session->peer.salt, frame);
    hm_seal_seal(session->out.key, counter, (struct hm_bytes){frame, HM_SEAL_HELLO_BYTES}, body,
                 frame + HM_SEAL_HELLO_BYTES);
}

static struct hm_bytes skip_sender(struct hm_bytes payload)
{
    HM_ASSERT(payload.size >= HM_SEAL_IDENTITY_BYTES);
    return (struct hm_bytes){payload.data + HM_SEAL_IDENTITY_BYTES,
                             payload.size - HM_SEAL_IDENTITY_BYTES};
}

void hm_peer_seal_hello(struct hm_peer_seal *seal, uint64_t cluster, const struct hm_id *to,
                        uint64_t challenge, struct hm_buf *out)
{
    (void)put_introduction(seal, HM_FRAME_HELLO, cluster, to, challenge,
                           hm_buf_extend(out, HM_SEAL_HELLO_BYTES));
}

void hm_peer_seal_full(struct hm_peer_seal *seal, uint64_t cluster,
                       const struct hm_peer_session *session, struct hm_bytes payload,
                       struct hm_buf *out)
{
    put_session_frame(seal, HM_FRAME_FULL, cluster, session, skip_sender(payload), out);
}

void hm_peer_seal_brief(struct hm_peer_seal *seal, uint64_t cluster,
                        const struct hm_peer_session *session, struct hm_bytes payload,
                        struct hm_buf *out)
{
    struct context context;
    struct hm_bytes body = skip_sender(payload);
    uint64_t counter = hm_seal_next_counter(seal->sealer);
    uint8_t *frame = hm_buf_extend(out, HM_SEAL_BRIEF_BYTES + body.size + HM_SEAL_TAG_BYTES);
    frame[0] = HM_FRAME_BRIEF;
    hm_seal_put_le(frame + 1, session->out.label, LABEL_BYTES);
    hm_seal_put_le(frame + 1 + LABEL_BYTES, counter, 4);
    hm_seal_seal(session->out.key, counter, make_brief_context(&context, frame, cluster), body,
                 frame + HM_SEAL_BRIEF_BYTES);
}

enum hm_status hm_peer_seal_answer(struct hm_peer_seal *seal, uint64_t cluster,
                                   const struct hm_peer_frame *question, struct hm_buf *out)
{
    HM_ASSERT(question->kind == HM_PEER_HELLO_OR_FULL);
    struct hm_peer_session session; /* only its outgoing key is used */
    uint8_t echo[SALT_BYTES];
    enum hm_status status = derive_session(seal, &question->sender, seal->key->bytes, &session);
    if (status == HM_OK) {
        hm_seal_put_le(echo, question->named_salt, sizeof echo);
        put_session_frame(seal, HM_FRAME_ANSWER, cluster, &session,
                          (struct hm_bytes){echo, sizeof echo}, out);
    }
    hm_wipe(&session, sizeof session);
    return status;
}

/* ---- opening ---- */

/* The part of a frame that anyone with the cluster key can have written. */
struct introduction {
    struct hm_seal_header header;
    const uint8_t *cluster_key; /* the first or the second key of this node */
    struct hm_endpoint sender;
    uint64_t named_salt;
};

static bool has_valid_size(struct hm_bytes frame)
{
    switch (frame.size ? frame.data[0] : 0) {
    case HM_FRAME_HELLO:
        return frame.size == HM_SEAL_HELLO_BYTES;
    case HM_FRAME_ANSWER:
        return frame.size == HM_SEAL_HELLO_BYTES + SALT_BYTES + HM_SEAL_TAG_BYTES;
    case HM_FRAME_FULL:
        return frame.size >= HM_SEAL_HELLO_BYTES + HM_SEAL_TAG_BYTES;
    case HM_FRAME_BRIEF:
        return frame.size >= HM_SEAL_BRIEF_BYTES + HM_SEAL_TAG_BYTES;
    default:
        return false;
    }
}

/* Uses `scratch` as temporary space, and preserves its content. */
static bool open_introduction(const struct hm_peer_seal *seal, struct hm_bytes frame,
                              struct hm_buf *scratch, struct introduction *out)
{
    struct context context;
    size_t before = scratch->size;
    struct hm_bytes sealed = {frame.data + HM_SEAL_HEADER_BYTES,
                              HM_INTRODUCTION_BYTES + HM_SEAL_TAG_BYTES};
    out->header = hm_seal_get_header(frame.data);
    out->cluster_key = hm_seal_unseal_shared(
        seal->key, &out->header, make_introduction_context(&context, frame.data, seal->self),
        sealed, scratch);
    if (!out->cluster_key) {
        return false;
    }
    const uint8_t *plain = scratch->data + before;
    memcpy(out->sender.public_key, plain + NUMBER_BYTES, HM_PUBLIC_KEY_BYTES);
    out->sender.id = hm_key_id_of_public(out->sender.public_key);
    memcpy(out->sender.id.bytes, plain, NUMBER_BYTES);
    out->sender.salt = out->header.salt;
    out->named_salt = hm_seal_get_le(plain + NUMBER_BYTES + HM_PUBLIC_KEY_BYTES, SALT_BYTES);
    scratch->size = before;
    return true;
}

/* Appends the sender's id and the opened body. False: nothing was appended. */
static bool unseal_body(const struct hm_peer_session *session, uint64_t counter,
                        struct hm_bytes context, struct hm_bytes sealed, struct hm_buf *out)
{
    size_t before = out->size;
    hm_buf_append(out, session->peer.id.bytes, sizeof session->peer.id.bytes);
    hm_put_u8(out, 0);
    bool opens = hm_seal_unseal(session->in.key, counter, context, sealed, out);
    if (!opens) {
        out->size = before;
    }
    return opens;
}

/* Opens the second part of an answer or a full frame. A new session is stored only after that. */
static enum hm_status open_session_part(struct hm_peer_seal *seal, struct hm_bytes frame,
                                        const struct introduction *introduction,
                                        struct hm_peer_session **found, struct hm_buf *out)
{
    const struct hm_endpoint *sender = &introduction->sender;
    const uint64_t counter = introduction->header.counter;
    struct hm_bytes context = {frame.data, HM_SEAL_HELLO_BYTES};
    struct hm_bytes sealed = {frame.data + context.size, frame.size - context.size};
    *found = hm_peer_sessions_find(&seal->sessions, &sender->id, sender->salt);
    if (*found) {
        return unseal_body(*found, counter, context, sealed, out) ? HM_OK : HM_DENIED;
    }
    struct hm_peer_session fresh;
    enum hm_status status = derive_session(seal, sender, introduction->cluster_key, &fresh);
    if (status == HM_OK && !unseal_body(&fresh, counter, context, sealed, out)) {
        status = HM_DENIED;
    }
    if (status == HM_OK) {
        *found = hm_peer_sessions_add(&seal->sessions, &fresh);
    }
    hm_wipe(&fresh, sizeof fresh);
    return status;
}

static enum hm_status open_introduced(struct hm_peer_seal *seal, struct hm_bytes frame,
                                      struct hm_peer_frame *opened, struct hm_buf *out)
{
    const uint8_t kind = frame.data[0];
    const size_t before = out->size;
    struct introduction introduction;
    struct hm_peer_session *session;
    if (!open_introduction(seal, frame, out, &introduction)) {
        return HM_UNSEALED;
    }
    if (kind == HM_FRAME_HELLO || introduction.named_salt != seal->sealer->salt) {
        if (kind == HM_FRAME_ANSWER) {
            return HM_REPLAYED; /* replying to an answer could cause an endless loop */
        }
        *opened = (struct hm_peer_frame){.kind = HM_PEER_HELLO_OR_FULL,
                                         .sender = introduction.sender,
                                         .named_salt = introduction.named_salt};
        return HM_OK;
    }
    enum hm_status status = open_session_part(seal, frame, &introduction, &session, out);
    if (status != HM_OK) {
        return status;
    }
    if (!hm_peer_sessions_accept(&seal->sessions, session, introduction.header.counter)) {
        out->size = before;
        return HM_REPLAYED;
    }
    if (introduction.header.counter > session->cluster_counter) { /* frames may be reordered */
        session->cluster_counter = introduction.header.counter;
        session->cluster = introduction.header.cluster;
    }
    *opened = (struct hm_peer_frame){
        .kind = HM_PEER_PAYLOAD, .session = session, .cluster = introduction.header.cluster};
    if (kind == HM_FRAME_ANSWER) {
        opened->kind = HM_PEER_ANSWER;
        opened->named_salt =
            hm_seal_get_le(out->data + before + HM_SEAL_IDENTITY_BYTES, SALT_BYTES);
        out->size = before;
    }
    return HM_OK;
}

/* Reconstructs a counter from its low 32 bits, as the value closest to the session's highest. */
static uint64_t complete_counter(const struct hm_peer_session *session, uint32_t low)
{
    int32_t ahead = (int32_t)(low - (uint32_t)session->highest);
    uint64_t counter = session->highest + (uint64_t)(int64_t)ahead;
    return counter <= HM_SEAL_COUNTER_MAX ? counter : low; /* the subtraction wrapped around */
}

/* Tries every session with the frame's label. A peer cannot choose its label, so an attacker cannot
 * hide a session behind others with the same label. */
static enum hm_status open_brief(struct hm_peer_seal *seal, struct hm_bytes frame,
                                 struct hm_peer_frame *opened, struct hm_buf *out)
{
    const uint32_t label = (uint32_t)hm_seal_get_le(frame.data + 1, LABEL_BYTES);
    const uint32_t low = (uint32_t)hm_seal_get_le(frame.data + 1 + LABEL_BYTES, 4);
    const size_t before = out->size;
    struct hm_bytes sealed = {frame.data + HM_SEAL_BRIEF_BYTES, frame.size - HM_SEAL_BRIEF_BYTES};
    struct hm_session_cursor cursor = {0};
    struct hm_peer_session *session;
    while ((session = hm_peer_sessions_next_of_label(&seal->sessions, label, &cursor))) {
        struct context context;
        uint64_t counter = complete_counter(session, low);
        if (!unseal_body(session, counter,
                         make_brief_context(&context, frame.data, session->cluster), sealed, out)) {
            continue;
        }
        if (!hm_peer_sessions_accept(&seal->sessions, session, counter)) {
            out->size = before;
            return HM_REPLAYED;
        }
        *opened = (struct hm_peer_frame){
            .kind = HM_PEER_PAYLOAD, .session = session, .cluster = session->cluster};
        return HM_OK;
    }
    return HM_NOT_FOUND;
}

enum hm_status hm_peer_open(struct hm_peer_seal *seal, struct hm_bytes frame,
                            struct hm_peer_frame *opened, struct hm_buf *out)
{
    if (!has_valid_size(frame)) {
        return HM_BAD_BYTES;
    }
    return frame.data[0] == HM_FRAME_BRIEF ? open_brief(seal, frame, opened, out)
                                           : open_introduced(seal, frame, opened, out);
}

void hm_peer_seal_fini(struct hm_peer_seal *seal)
{
    hm_peer_sessions_clear(&seal->sessions);
    hm_wipe(seal, sizeof *seal);
}
