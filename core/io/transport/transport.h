/* Encrypted datagrams and streams between nodes, on a libuv loop.
 *
 * A node has one address, with a UDP socket and a TCP listener. Streams are one-way: a node
 * connects to its peer's address to send, and only reads from streams that it accepted. The first
 * frame of a stream is small, and authenticates the peer before anything large is read. Callbacks
 * are invoked from the loop or from hm_transport_flush, never from within a send. */
#pragma once

#include "core/crypto/signed_stream.h"
#include "core/io/os/socket.h"
#include "core/wire/message.h"

#include <uv.h>

struct hm_transport;

struct hm_transport_events {
    void *context;
    /* A payload was received and opened; valid during the call. `from` is the sender's socket,
     * whose port means nothing for a stream. `cluster` is the sender's cluster id, 0 before it
     * joined. `form`: what the seal proves (seal.h). A datagram of form HM_SEAL_BOUND is from the
     * node whose id begins the payload. */
    void (*received)(void *context, const struct hm_addr *from, bool stream, uint64_t cluster,
                     enum hm_seal_form form, struct hm_bytes payload);
    /* The stream to this address is connected. */
    void (*stream_up)(void *context, const struct hm_addr *addr);
    /* The stream to this address has ended or could not be connected, and its queue is lost.
     * HM_UNREACHABLE: refused or timed out. HM_IO: reset. HM_UNSEALED: connected, but the peer did
     * not answer: it has another key, or too many connections. HM_FULL: the peer reads too slowly.
     * HM_BUSY: this process has too few descriptors left. HM_OK: closed here because it was idle.
     */
    void (*stream_down)(void *context, const struct hm_addr *addr, enum hm_status why);
    /* No process listens at the address: a verified ICMP error rejected a datagram, and a TCP
     * connection was refused too. */
    void (*refused)(void *context, const struct hm_addr *addr);
    /* A machine requests the cluster key with a join token, whose signature was verified.
     * `request` is a message request_shown_token, valid during the call. Respond with
     * hm_transport_answer_enrollment within a few seconds. If NULL, such requests are ignored. */
    void (*enroll)(void *context, uint64_t number, const struct hm_message *request);
    /* Returns true if the cluster would accept this request_enroll, whose signature is not
     * verified yet. Returns false if this node cannot determine that. May be NULL. */
    bool (*expects_enrollment)(void *context, const struct hm_message *request);
    /* A request from another cluster arrived on a stream sealed with the federation key. Respond
     * with hm_transport_answer. This and the next callback may be NULL without a federation key. */
    void (*cluster_request)(void *context, uint64_t number, struct hm_bytes question);
    /* The response to hm_transport_request. HM_UNSEALED: the other cluster has a different key. */
    void (*cluster_answered)(void *context, uint64_t call, enum hm_status status,
                             struct hm_bytes answer);
    /* Part of a large frame was received from or sent to this host, so the host is slow but
     * responsive. May be NULL. */
    void (*stream_progress)(void *context, const struct hm_addr *addr);
    /* Decides whether a payload may be sent to the node that accepted the stream under this ID.
     * `key_id` identifies the key that the node proved, or is zero for an unsigned stream.
     * Called when the payload is sealed. A rejected payload is dropped: HM_DENIED counts it as
     * astray; HM_UNSEALED counts it as forged, and closes the stream if it is the first payload.
     * If NULL, all payloads are allowed. */
    enum hm_status (*authorize_receiver)(void *context, const struct hm_id *id,
                                         const struct hm_id *key_id, struct hm_bytes payload);
    /* Returns true if the node with this ID and key is known. All streams of unknown nodes share
     * the time budget of one key, and their datagram sessions have a separate table. If NULL,
     * all nodes are known. */
    bool (*knows_peer)(void *context, const struct hm_id *id, const struct hm_id *key_id);
    /* Returns true if the key is that of a control node. The streams of other known nodes cannot
     * use up its time budget. May be NULL. */
    bool (*is_control)(void *context, const struct hm_id *key_id);
    /* Returns true if this public key's key ID belongs to another public key. No stream or
     * datagram session is then established. May be NULL. */
    bool (*is_impostor)(void *context, const uint8_t public_key[HM_PUBLIC_KEY_BYTES]);
    /* Returns true if a control node or a joining server probably has this IP address. Its
     * handshakes, and its messages while its key is unknown, do not wait behind those of other
     * nodes. May be NULL. */
    bool (*is_priority_address)(void *context, const struct hm_addr *addr);
};

/* The receiver of a payload. */
struct hm_receiver {
    struct hm_addr addr;
    struct hm_id id; /* none: any process at the address; a datagram is then a shared frame */
};

/* Authenticated incoming streams. Every machine of the largest cluster can have a stream. */
#define HM_TRANSPORT_STREAMS_MAX 16384u

/* Limits; 0 selects the default. Authenticated streams use at most half of the process's
 * descriptor limit, and unauthenticated streams an eighth. */
struct hm_transport_limits {
    size_t queue_bytes_max; /* bytes queued for one peer; default 32 MiB */
    /* Authenticated incoming streams; default 16,384; the idlest stream is evicted. */
    size_t accepted_max;
    /* Total size of incomplete frames; default 256 MiB; the slowest stream is evicted. */
    size_t in_bytes_max;
    size_t unproved_max;          /* unauthenticated incoming streams; default 1,024 */
    size_t unproved_per_host_max; /* unauthenticated streams per IP address; default 64 */
    size_t senders_max;           /* datagram sessions of known keys; default 16,384 */
    hm_ms handshake_ms;           /* timeout to connect, and to authenticate; default 5 s */
    hm_ms idle_ms;                /* time until an unused stream is closed; default 60 s */
    hm_ms hold_after_ms;          /* delay before a held stream connects; default 1 s */
    /* First retry delay; default 50 ms; doubles with each failure after the twentieth. */
    hm_ms backoff_min_ms;
    hm_ms backoff_max_ms; /* maximum retry delay; default 1 s */
};

/* Counts since the start, followed by current values. */
struct hm_transport_counters {
    uint64_t frames_in;
    uint64_t frames_out;
    uint64_t bytes_in; /* bytes received, including headers and tags */
    uint64_t bytes_out;
    uint64_t unsealed; /* frames and streams that could not be decrypted */
    uint64_t unknown;  /* brief datagrams that matched no session */
    uint64_t replayed; /* datagrams that were seen before */
    uint64_t
        misdirected; /* hellos, and payloads dropped for a wrong or unauthorized peer or process */
    uint64_t malformed;             /* invalid frames, and streams that violated the protocol */
    uint64_t forged;                /* streams and datagrams that failed node authentication */
    uint64_t refused;               /* addresses that refused a datagram and a connection */
    uint64_t unmatched_icmp_errors; /* ICMP refusals that quote no datagram of ours: forged, or too
                                       late */
    uint64_t dropped;               /* datagrams that the system refused to send */
    uint64_t turned_away; /* evicted streams, and datagrams over the key agreement budget */

    uint64_t streams_in;     /* authenticated incoming streams */
    uint64_t streams_in_max; /* the limit `accepted_max` that is in effect */
    uint64_t streams_out;    /* outgoing streams that are connected or connecting */
    uint64_t backlog_ms;     /* see hm_handshake_budget_end_turn() */
};

/* Creates a transport, which takes ownership of `sockets` and copies `events`. `limits` may be
 * NULL. */
struct hm_transport *hm_transport_new(uv_loop_t *loop, const struct hm_sockets *sockets,
                                      const struct hm_key *key,
                                      const struct hm_transport_limits *limits,
                                      const struct hm_transport_events *events);
/* Closes all streams without callbacks. Not to be called from a callback of the transport. libuv
 * frees its handles in the next run of the loop. */
void hm_transport_free(struct hm_transport *transport);

/* Sets the cluster id of all further frames; 0 at the start. */
void hm_transport_set_cluster(struct hm_transport *transport, uint64_t cluster);

/* Sets the node's own id, once, before anything is sent or received. */
void hm_transport_set_self(struct hm_transport *transport, const struct hm_id *id);
/* From now on streams are signed with this key, payloads of unsigned streams are dropped, and
 * datagrams can be sent to node ids. The node's id is derived from the key, which must remain valid
 * until hm_transport_free. */
void hm_transport_sign(struct hm_transport *transport, const struct hm_node_key *key);
/* During `received`, returns the ID of the key that signed the stream, or the zero ID. The
 * payload begins with the node ID that this key signed. */
struct hm_id hm_transport_signer(const struct hm_transport *transport);

/* Queues a copy of a payload for a node or, if `to` has no ID, for any node at that address. The
 * payload is sent as a datagram if `stream` is false and it has at most
 * HM_WIRE_DATAGRAM_BYTES_MAX bytes. Otherwise it uses the stream to that address, which connects
 * on demand. Datagrams may be lost. Stream payloads arrive in order, or stream_down is called.
 * An oversized payload is dropped.
 *
 * A peer can open a `brief` datagram (peer_seal.h) only if it has received a full datagram from
 * this process since the peer started and since our cluster ID last changed. Otherwise the peer
 * drops it silently, so retry in full after a timeout. The payload of a datagram to a node ID
 * begins with the sender (HM_SEAL_IDENTITY_BYTES). */
void hm_transport_send_to(struct hm_transport *transport, const struct hm_receiver *to, bool stream,
                          bool brief, struct hm_bytes payload);
/* Responds to the `enroll` request `number` with a message enroll_answer, and includes the
 * cluster key if `with_key` is true. */
void hm_transport_answer_enrollment(struct hm_transport *transport, uint64_t number, bool with_key,
                                    struct hm_bytes message);
/* Starts accepting streams from other clusters that are sealed with this key. They carry only
 * requests and responses. An attacker who compromises another cluster has this key, so a frame
 * above HM_CLUSTER_FRAME_BYTES_MAX closes its stream, and the idlest stream is evicted above
 * HM_CLUSTER_STREAMS_MAX. */
void hm_transport_federate(struct hm_transport *transport, const struct hm_key *key);
void hm_transport_request(struct hm_transport *transport, const struct hm_addr *to, uint64_t call,
                          struct hm_bytes question);
void hm_transport_answer(struct hm_transport *transport, uint64_t number, struct hm_bytes answer);
#define HM_CLUSTER_FRAME_BYTES_MAX (1u << 20)
#define HM_CLUSTER_STREAMS_MAX     64u
/* Starts or stops keeping the stream to this address connected while it is idle. A held stream
 * reconnects after a failure. It costs only TCP keepalives, and stream_down reports immediately
 * when the peer's process exits. */
void hm_transport_hold(struct hm_transport *transport, const struct hm_addr *to, bool hold);
/* Sends all queued data. The transport does this automatically before the loop polls. A caller
 * that sends outside the callbacks must call this before it waits. */
void hm_transport_flush(struct hm_transport *transport);

const struct hm_transport_counters *hm_transport_counters(const struct hm_transport *transport);
