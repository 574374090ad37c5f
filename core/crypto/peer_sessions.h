/* Datagram sessions: the keys and the anti-replay window that this process shares with one process
 * of another node. peer_seal.h creates and uses them. No I/O. */
#pragma once

#include "core/base/hash_index.h"
#include "core/crypto/node_key.h"

#define HM_SEAL_WINDOW_FRAMES 1024
/* Sessions of keys that the node does not know, such as those of joining or revoked nodes. */
#define HM_UNKNOWN_SESSIONS_MAX 1024u
/* Sessions of one key in a table: restarts, and machines that were made from one image. */
#define HM_KEY_SESSIONS_MAX 32u

/* One process of a node. */
struct hm_endpoint {
    uint8_t public_key[HM_PUBLIC_KEY_BYTES];
    struct hm_id id; /* derived from public_key */
    uint64_t salt;
};

/* One direction of a session. */
struct hm_session_direction {
    uint8_t key[HM_KEY_BYTES];
    uint32_t label; /* identifies the session in brief frames; derived together with the key */
};

struct hm_peer_session {
    struct hm_endpoint peer;
    uint8_t secret[HM_KEY_BYTES]; /* agreed with peer.public_key; the same for all its sessions */
    struct hm_session_direction in;
    struct hm_session_direction out;
    uint64_t highest; /* counter of the newest frame that was accepted */
    /* Bit c % 1024: counter c was accepted, for highest - 1024 < c <= highest. */
    uint64_t window[HM_SEAL_WINDOW_FRAMES / 64];
    uint64_t cluster;         /* the peer's cluster id in its newest full frame */
    uint64_t cluster_counter; /* counter of that frame */
    struct hm_addr source;    /* source address of the last payload; set by the transport */
    uint64_t last_use;        /* value of hm_peer_sessions.uses at the last accepted frame */
    bool is_known;            /* the session is in the table of known keys */
};

struct hm_session_table {
    struct hm_peer_session **items;
    size_t count; /* <= count_max */
    size_t count_max;
    struct hm_index by_key;
    struct hm_index by_label; /* sessions by the label of incoming frames */
};

/* Returns true if the key belongs to a node that the cluster has admitted. */
typedef bool hm_knows_key(void *context, const struct hm_id *id, const struct hm_id *key_id);

/* Only a frame that opened under a session's key adds or changes that session. Keys cost nothing to
 * make, so unknown keys have their own table, and never evict the session of a known key. A full
 * table evicts its idlest session; recorded frames of that session would then open once more, which
 * is why messages carry versions. */
struct hm_peer_sessions {
    struct hm_session_table known;
    struct hm_session_table unknown;
    hm_knows_key *knows_key; /* returns whether a key is known; NULL: all keys are known */
    void *context;           /* context of `knows_key` */
    uint64_t seed;           /* seed of the hash indexes; random */
    uint64_t uses;
};

/* An iteration cursor; start with all fields zero. */
struct hm_session_cursor {
    size_t table;
    size_t index_cursor;
};

/* `known_max` >= 1. A session takes about 350 bytes, allocated when it is added. */
void hm_peer_sessions_init(struct hm_peer_sessions *sessions, size_t known_max, uint64_t seed,
                           hm_knows_key *knows, void *context);
/* Removes and wipes all sessions. The tables remain usable, and hold no memory. */
void hm_peer_sessions_clear(struct hm_peer_sessions *sessions);
bool hm_peer_sessions_knows(const struct hm_peer_sessions *sessions, const struct hm_id *id);

/* Return the next session of the key that `id` is derived from, or with this incoming label;
 * NULL at the end. All pointers to sessions are valid until the next add or clear. */
struct hm_peer_session *hm_peer_sessions_next_of_key(const struct hm_peer_sessions *sessions,
                                                     const struct hm_id *id,
                                                     struct hm_session_cursor *cursor);
struct hm_peer_session *hm_peer_sessions_next_of_label(const struct hm_peer_sessions *sessions,
                                                       uint32_t label,
                                                       struct hm_session_cursor *cursor);
/* Returns the session with the process that has this node ID and salt, or NULL. */
struct hm_peer_session *hm_peer_sessions_find(const struct hm_peer_sessions *sessions,
                                              const struct hm_id *id, uint64_t salt);
/* Adds a copy of a session that is not there yet. May evict another session. */
struct hm_peer_session *hm_peer_sessions_add(struct hm_peer_sessions *sessions,
                                             const struct hm_peer_session *session);
/* Records the counter of a frame that opened under the session's key (RFC 4303, section 3.4.3).
 * False, and nothing changes: the counter was accepted before, or is older than the window. */
HM_MUST_USE bool hm_peer_sessions_accept(struct hm_peer_sessions *sessions,
                                         struct hm_peer_session *session, uint64_t counter);
