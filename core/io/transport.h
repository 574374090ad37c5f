/* Sealed datagrams and streams between nodes, on a libuv loop.
 *
 * A node has one address, with a UDP socket and a TCP listener. Streams are one-way: a node
 * connects to its peer's address to send, and only reads from streams that it accepted. The first
 * frame of a stream is empty: it proves the key before anything large is read. All callbacks come
 * from the loop or from hm_transport_flush, never from within a send. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/ids.h"
#include "core/io/socket.h"
#include "core/wire/message.h"
#include "core/wire/signed_stream.h"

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
    /* No process listens at the address: ICMP refused a datagram of ours, which it quoted, and a
     * TCP connection was refused as well. */
    void (*refused)(void *context, const struct hm_addr *addr);
    /* A machine without the cluster key asks for it with a join token, whose signature was checked.
     * `request` is a message request_shown_token, valid during the call. Answer with
     * hm_transport_enrolled within some seconds. May be NULL: such requests are ignored then. */
    void (*enroll)(void *context, uint64_t number, const struct hm_message *request);
    /* Would the cluster accept this request_enroll, whose signature was not checked yet? False also
     * if this node does not know that. May be NULL. */
    bool (*expects)(void *context, const struct hm_message *request);
    /* Another cluster asks, over a stream that is sealed with the federation key. Answer with
     * hm_transport_answer. These two may be NULL if there is no such key. */
    void (*cluster_asked)(void *context, uint64_t number, struct hm_bytes question);
    /* The answer to hm_transport_ask. HM_UNSEALED: the other side has another key. */
    void (*cluster_answered)(void *context, uint64_t call, enum hm_status status,
                             struct hm_bytes answer);
    /* Part of a long frame has come from this host, or gone there: it is slow, and not silent.
     * May be NULL. */
    void (*stream_moves)(void *context, const struct hm_addr *addr);
    /* May this payload go to the node that has accepted a stream under this id? `key_id` is that of
     * the key that it has proved; none: it has signed nothing. Asked when the payload is sealed. A
     * refused payload is dropped. HM_DENIED counts it as astray; HM_UNSEALED counts it as forged,
     * and ends the stream if it is the first. May be NULL: all may go. */
    enum hm_status (*judge_receiver)(void *context, const struct hm_id *id,
                                     const struct hm_id *key_id, struct hm_bytes payload);
    /* Is the node with this id and key no stranger? The streams of all
     * strangers together get as much time as those of one key, and their datagram sessions have a
     * separate table. May be NULL: nobody is a stranger.
     */
    bool (*knows)(void *context, const struct hm_id *id, const struct hm_id *key_id);
    /* Does the key id of this public key belong to another public key? Then no stream or datagram
     * session is established. May be NULL. */
    bool (*is_impostor)(void *context, const uint8_t public_key[HM_PUBLIC_KEY_BYTES]);
};

/* The receiver of a payload. */
struct hm_receiver {
    struct hm_addr addr;
    struct hm_id id; /* none: any process at the address; a datagram is then a shared frame */
};

/* Limits; 0 means the default. Accepted streams take at most half of the files that the process may
 * open, unproved ones an eighth. */
struct hm_transport_limits {
    size_t queue_bytes_max; /* queued for one peer: 32 MiB */
    size_t accepted_max;    /* accepted streams that proved the key: 4,096; beyond that the idlest
                               is closed */
    size_t in_bytes_max;    /* of all frames that have not arrived whole: 256 MiB; beyond that the
                               stream is closed whose frame has been arriving for longest */
    size_t unproved_max;    /* accepted streams that did not yet: 1,024; beyond that one of them is
                               closed */
    size_t unproved_per_host_max; /* the same for one IP address: 64 */
    size_t senders_max;           /* datagram sessions of known keys: 16,384 */
    hm_ms handshake_ms;           /* to connect, and to prove the key: 5 s */
    hm_ms idle_ms;                /* until an unused stream is closed: 60 s */
    hm_ms hold_after_ms;          /* a hold that ends earlier connects nothing: 1 s */
    hm_ms backoff_min_ms;         /* after a failure; doubles with each one after the twentieth: 50
                                     ms */
    hm_ms backoff_max_ms;         /* 1 s */
};

/* Counts since the start. */
struct hm_transport_counters {
    uint64_t frames_in;
    uint64_t frames_out;
    uint64_t bytes_in; /* with headers and tags */
    uint64_t bytes_out;
    uint64_t unsealed; /* frames and streams that could not be opened */
    uint64_t unknown;  /* brief datagrams that no session opened */
    uint64_t replayed; /* datagrams that were seen before */
    uint64_t astray; /* hellos, datagrams for an earlier process, payloads of unsigned streams, and
                        payloads that were not sent because another node had the address, or may not
                        read them */
    uint64_t malformed;   /* bytes that are no frame, and streams that broke the protocol */
    uint64_t forged;      /* streams and datagrams that do not prove the node that they name */
    uint64_t refused;     /* addresses that refused a datagram and a connection */
    uint64_t unfounded;   /* ICMP refusals that quote no datagram of ours: forged, or too late */
    uint64_t dropped;     /* datagrams that the system refused to send */
    uint64_t turned_away; /* accepted streams that were closed to make room, and datagrams beyond
                             the budget for key agreements */
};

/* Takes over `sockets`. Copies `events`, whose functions are all set but for `enroll` and
 * `expects`. */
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
/* During `received`: the id of the key that has signed the stream; none: no key has. The payload
 * begins with the node id that this key has signed. */
struct hm_id hm_transport_signer(const struct hm_transport *transport);

/* Queues a copy of a payload for a node; without an id in `to`, for any node at that address. It
 * goes as a datagram if `stream` is false and it has at most HM_WIRE_DATAGRAM_BYTES_MAX bytes, else
 * over the stream to this address, which is connected on demand. Datagrams may be lost. Payloads on
 * a stream arrive in order, or stream_down is called. One with more than the longest message and
 * its envelope is dropped.
 *
 * A `brief` datagram (peer_seal.h) can only be opened by a peer that has received a full one from
 * this process, since the peer started and since our cluster id last changed. A peer that cannot
 * open it says nothing, so send in full when no answer comes. The payload of a datagram to a node
 * id begins with the sender (HM_SEAL_WHO_BYTES). */
void hm_transport_send_to(struct hm_transport *transport, const struct hm_receiver *to, bool stream,
                          bool brief, struct hm_bytes payload);
/* Answers the request `number` of `enroll` with a message enroll_answer, with the cluster key or
 * without. */
void hm_transport_enrolled(struct hm_transport *transport, uint64_t number, bool with_key,
                           struct hm_bytes message);
/* From now on streams of other clusters are accepted that are sealed with this key. They carry only
 * questions and their answers, of at most HM_CLUSTER_BYTES_MAX. Whoever broke into another cluster
 * has this key: so a stream is closed at a frame above HM_CLUSTER_FRAME_BYTES_MAX, and of more than
 * HM_CLUSTER_STREAMS_MAX streams the idlest. */
void hm_transport_federate(struct hm_transport *transport, const struct hm_key *key);
void hm_transport_ask(struct hm_transport *transport, const struct hm_addr *to, uint64_t call,
                      struct hm_bytes question);
void hm_transport_answer(struct hm_transport *transport, uint64_t number, struct hm_bytes answer);
#define HM_CLUSTER_BYTES_MAX       (64u << 10)
#define HM_CLUSTER_FRAME_BYTES_MAX (1u << 20)
#define HM_CLUSTER_STREAMS_MAX     64u
/* Keeps a stream to this address connected although there is nothing to send, or stops that. A held
 * stream is connected again after a failure, and is not closed when idle. It costs only TCP
 * keepalives, and stream_down reports at once when the process there ends. */
void hm_transport_hold(struct hm_transport *transport, const struct hm_addr *to, bool hold);
/* Writes what is queued; the transport itself does so just before the loop polls. A caller that
 * sends in answer to callbacks, but later than from within them, must call this before it waits. */
void hm_transport_flush(struct hm_transport *transport);

const struct hm_transport_counters *hm_transport_counters(const struct hm_transport *transport);
