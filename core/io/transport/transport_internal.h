/* Internal declarations that the files of the transport share. */
#pragma once

#include "core/base/hash_index.h"
#include "core/crypto/enroll_frames.h"
#include "core/crypto/peer_seal.h"
#include "core/io/os/loop_handles.h"
#include "core/io/transport/handshake_budget.h"
#include "core/io/transport/transport.h"

#include <sys/queue.h>

#define HM_DATAGRAM_BATCH       32
#define HM_DATAGRAM_FRAME_BYTES 2048
#define HM_STREAM_CLUSTER_BYTES 8 /* the cluster id in front of every payload on a stream */

_Static_assert(HM_WIRE_DATAGRAM_BYTES_MAX + HM_SEAL_FULL_EXTRA <= HM_DATAGRAM_FRAME_BYTES, "");

/* A datagram that waits for the flush. Its frame is at `offset` of hm_transport.frames. */
struct hm_datagram {
    struct sockaddr_storage to;
    socklen_t to_size;
    size_t offset;
    size_t size;
};

struct hm_peer_route;

/* The session for each node id and address that datagrams are sent to (peer_routes.c). */
struct hm_peer_routes {
    struct hm_peer_route *items;
    size_t count;
    struct hm_index by_id;
};

/* Covers a frame's header and some sealed bytes, and is the least that ICMP quotes. */
#define HM_REFUSAL_QUOTE_BYTES 32
#define HM_REFUSAL_FRAMES      1024

/* A datagram that was sent, to verify that an ICMP refusal quotes it. */
struct hm_sent_frame {
    uint64_t fingerprint; /* hash of the receiver's address and the frame's first bytes */
    hm_ms at;
};

/* A pending or cached enrollment request. */
struct hm_enroll_slot {
    uint64_t number;
    struct hm_enroll_request question;
    struct hm_addr from;
    hm_ms requested_at;
    struct hm_buf answer; /* the sealed frame; empty: not answered yet */
};

#define HM_ENROLL_SOURCES 64

/* A token bucket for signature checks. */
struct hm_enroll_credits {
    unsigned left;
    hm_ms since;
};

struct hm_enrollment {
    uint8_t key_hash[HM_TOKEN_HASH_BYTES];
    struct hm_enroll_slot *enroll_slots; /* NULL until the first request */
    size_t count;
    uint64_t last_number;
    struct hm_enroll_credits expected;
    /* Rate limits, indexed by a hash of the source network. */
    struct hm_enroll_credits source_credits[HM_ENROLL_SOURCES];
    uint64_t seed; /* random seed of the hash for `source_credits` */
};

/* The time that incoming streams have taken in one turn of the loop (stream_in.c). */
struct hm_in_turn {
    /* Number of the loop iteration, with a random start; seeds the hash of senders. */
    uint64_t number;
    /* Time used by each sender, indexed by the sender's hash; a collision lasts for one
     * iteration only. The second row is for the known nodes other than control nodes. */
    uint16_t took_us[2][64];
    uint64_t shared_us; /* time used by all senders of the second row */
    uint64_t
        priority_link; /* number of the link that is read regardless of its time budget; 0: none */
    uint64_t waiting;  /* the deferred link that has waited longest; it is favoured next */
    hm_ms waiting_since;
};

struct hm_out_link;
struct hm_cluster_request;
struct hm_in_link;
struct hm_refusal_check;

/* The groups of incoming streams. Each group has its own limit or its own rank in an eviction. */
enum hm_in_group {
    HM_IN_UNPROVED, /* not authenticated yet */
    HM_IN_UNKNOWN,  /* from nodes that were not known at the last read */
    HM_IN_KNOWN,
    HM_IN_FEDERATED, /* from other clusters */
    HM_IN_GROUPS,
};

/* Unauthenticated streams are ordered by age, and the others by idle time, longest first. */
struct hm_in_links {
    TAILQ_HEAD(, hm_in_link) queue;
    size_t count;
};

struct hm_transport {
    uv_loop_t *loop;
    uv_prepare_t *prepare;
    struct hm_timer *timer;
    struct hm_transport_events events;
    struct hm_transport_limits limits; /* the limits, with the defaults filled in */
    struct hm_transport_counters counters;
    struct hm_key key;
    struct hm_key federation; /* key for traffic with other clusters; zero: none */
    struct hm_id self;        /* node id */
    const struct hm_node_key
        *own;            /* NULL: streams are not signed, and datagrams are shared frames */
    struct hm_id signer; /* see hm_transport_signer */
    struct hm_handshake_budget handshakes;
    struct hm_cluster_request *cluster_requests;
    uint64_t cluster;
    struct hm_sockets sockets;
    int family; /* address family of the UDP socket */
    bool timing_changed;
    hm_ms wall_ahead; /* wall clock minus monotonic clock */

    struct hm_sealer sealer;
    struct hm_peer_seal peers; /* usable once `own` is set */
    struct hm_peer_routes routes;
    struct hm_enrollment enrollment;
    struct hm_watch *udp;
    struct hm_buf plain; /* the payload that was decrypted last */
    struct hm_buf frames;
    struct hm_datagram datagrams[HM_DATAGRAM_BATCH]; /* to be sent in the next flush */
    size_t datagram_count;

    struct hm_sent_frame sent[HM_REFUSAL_FRAMES]; /* ring of the last datagrams */
    size_t sent_next;
    struct hm_refusal_check **checks; /* addresses whose ICMP errors are being verified by TCP */
    size_t check_count;

    struct hm_out_link **out; /* outgoing streams, indexed by `out_by_addr` and `out_by_ip` */
    size_t out_count;
    struct hm_index out_by_addr;
    struct hm_index out_by_ip;
    TAILQ_HEAD(, hm_out_link) out_dirty; /* links with work for the next flush */
    size_t out_dirty_count;

    struct hm_watch *tcp;
    struct hm_in_links in[HM_IN_GROUPS]; /* incoming streams */
    size_t in_bytes;                     /* total size of unfinished frames */
    struct hm_in_turn turn;
    uint64_t last_in;   /* number of the link that was accepted last */
    bool accept_paused; /* the process was out of descriptors */

    size_t out_uncounted; /* bytes queued since all outgoing queues were counted */
};

hm_ms hm_transport_now(const struct hm_transport *transport);
bool hm_transport_is_priority_address(const struct hm_transport *transport,
                                      const struct hm_addr *addr);
/* Reports stream_progress. */
void hm_transport_report_progress(const struct hm_transport *transport, const struct hm_addr *addr);

/* federation_client.c */
/* Enlarges the send buffer, so that a whole message to another cluster fits into one send(). */
void hm_cluster_grow_send_buffer(int fd);
void hm_cluster_seal(struct hm_stream_seal *seal, struct hm_bytes payload, struct hm_buf *out);
void hm_cluster_requests_fini(struct hm_transport *transport);

/* datagram.c */
void hm_datagrams_init(struct hm_transport *transport);
/* Adds the frame that was just appended to `frames` to the batch. */
void hm_datagrams_queue(struct hm_transport *transport, const struct hm_addr *to);
void hm_datagrams_flush(struct hm_transport *transport);
void hm_datagrams_fini(struct hm_transport *transport);

/* enroll_server.c */
/* Handles a frame for which hm_enroll_is_request is true. */
void hm_enrollment_handle_frame(struct hm_transport *transport, const struct hm_addr *from,
                                struct hm_bytes datagram);
void hm_enrollment_fini(struct hm_enrollment *enrollment);

/* peer_routes.c */
/* Sends a payload under the session of a node, or a hello if there is none yet. */
void hm_routes_send(struct hm_transport *transport, const struct hm_receiver *to, bool brief,
                    struct hm_bytes payload);
/* Records that a payload of this session has arrived. */
void hm_routes_note_payload(struct hm_transport *transport, const struct hm_addr *from,
                            struct hm_peer_session *session);
/* Assigns the answer's session to the route that requested it, and sends the waiting payloads. */
void hm_routes_handle_answer(struct hm_transport *transport, const struct hm_addr *from,
                             const struct hm_peer_frame *answer);
void hm_routes_fini(struct hm_peer_routes *routes);

/* port_unreachable.c */
void hm_port_unreachable_note_sent(struct hm_transport *transport, const struct hm_addr *to,
                                   struct hm_bytes frame);
/* ICMP reports that no process listens at `about`. `quoted` is the start of the refused
 * datagram. */
void hm_port_unreachable_handle_icmp(struct hm_transport *transport, const struct hm_addr *about,
                                     struct hm_bytes quoted);
void hm_port_unreachable_tick(struct hm_transport *transport);
hm_ms hm_port_unreachable_deadline(const struct hm_transport *transport);
void hm_port_unreachable_fini(struct hm_transport *transport);

/* stream_out.c */
void hm_out_init(struct hm_transport *transport);
/* Starts a TCP connection from the node's own address. Returns 0, EINPROGRESS or another error
 * number. `fd` may be open after an error too, or is -1. */
int hm_out_connect(const struct hm_transport *transport, const struct hm_addr *to, int *fd);
void hm_out_send(struct hm_transport *transport, const struct hm_receiver *to,
                 struct hm_bytes payload);
/* Called when a datagram from this address shows that the peer is reachable. Resets the backoff
 * of the stream to that address, and reconnects the stream if it is stalled. */
void hm_out_received(struct hm_transport *transport, const struct hm_addr *from);
/* Like hm_out_received, for all streams to the host from which a stream was accepted. */
void hm_out_received_host(struct hm_transport *transport, const struct hm_addr *from);
/* Reconnects all streams, so that they get new keys. Queued payloads are preserved. */
void hm_out_renew(struct hm_transport *transport);
void hm_out_flush(struct hm_transport *transport);
/* Returns the current time if another flush is needed, or HM_NEVER. Each link has its own timer. */
hm_ms hm_out_deadline(const struct hm_transport *transport);
void hm_out_fini(struct hm_transport *transport);

/* stream_in.c */
void hm_in_init(struct hm_transport *transport);
void hm_in_tick(struct hm_transport *transport);
hm_ms hm_in_deadline(const struct hm_transport *transport);
void hm_in_fini(struct hm_transport *transport);
/* Sets the options of every TCP connection: no delay, and detection of dead peers. SWIM detects
 * failures sooner, so this only cleans up. */
void hm_stream_options(const struct hm_transport *transport, int fd, int idle_s);

static inline bool hm_transport_is_impostor(const struct hm_transport *transport,
                                            const struct hm_handshake *handshake)
{
    const struct hm_transport_events *events = &transport->events;
    return events->is_impostor && events->is_impostor(events->context, handshake->peer_key);
}
