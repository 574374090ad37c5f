#include "core/io/transport/transport.h"

#include "core/io/transport/transport_internal.h"

#include <hivemind/system.h>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sodium.h>
#include <sys/resource.h>

#define PAYLOAD_BYTES_MAX (HM_STREAM_PAYLOAD_BYTES_MAX - HM_STREAM_CLUSTER_BYTES)
#define RESTORED_MS       10000u /* a clock jump this large suggests a restored VM snapshot */

_Static_assert(PAYLOAD_BYTES_MAX >= HM_WIRE_MESSAGE_BYTES_MAX + 36, "room for an envelope");

hm_ms hm_transport_now(const struct hm_transport *transport)
{
    return uv_now(transport->loop);
}

bool hm_transport_is_priority_address(const struct hm_transport *transport,
                                      const struct hm_addr *addr)
{
    const struct hm_transport_events *events = &transport->events;
    return events->is_priority_address && events->is_priority_address(events->context, addr);
}

void hm_transport_report_progress(const struct hm_transport *transport, const struct hm_addr *addr)
{
    if (transport->events.stream_progress) {
        transport->events.stream_progress(transport->events.context, addr);
    }
}

void hm_stream_options(const struct hm_transport *transport, int fd, int idle_s)
{
    const int on = 1;
    const int timeout_ms = (int)transport->limits.handshake_ms;
    const int interval_s = 5;
    const int probes = 3;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof timeout_ms);
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof idle_s);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof interval_s);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
}

static void reschedule_timer(struct hm_transport *transport)
{
    hm_ms next = hm_min(hm_out_deadline(transport), hm_in_deadline(transport));
    next = hm_min(hm_port_unreachable_deadline(transport), next);
    hm_ms now = hm_transport_now(transport);
    transport->timing_changed = false;
    hm_ms delay_ms = next > now ? next - now : 0;
    hm_timer_set(transport->timer, next == HM_NEVER ? HM_NEVER : delay_ms);
}

void hm_transport_flush(struct hm_transport *transport)
{
    hm_out_flush(transport);
    hm_datagrams_flush(transport); /* last: stream_down callbacks may send datagrams */
    if (transport->timing_changed) {
        reschedule_timer(transport);
    }
}

/* Generates a new salt and reconnects all streams, as at startup. */
static void renew_salt(struct hm_transport *transport)
{
    uint64_t salt;
    randombytes_buf(&salt, sizeof salt);
    hm_sealer_init(&transport->sealer, &transport->key, salt);
    hm_peer_sessions_clear(&transport->peers.sessions); /* their keys depend on the salt */
    hm_routes_fini(&transport->routes);
    hm_out_renew(transport);
}

/* A machine restored from a memory snapshot would reuse nonces. The restore is detected when the
 * wall clock jumps forward. */
static void detect_snapshot_restore(struct hm_transport *transport)
{
    hm_ms ahead = hm_wall_ms() - hm_transport_now(transport);
    if (transport->wall_ahead && ahead > transport->wall_ahead + RESTORED_MS) {
        renew_salt(transport);
    }
    transport->wall_ahead = ahead;
}

static void on_prepare(uv_prepare_t *prepare)
{
    struct hm_transport *transport = prepare->data;
    transport->counters.backlog_ms = hm_handshake_budget_end_turn(&transport->handshakes);
    transport->peers.known_agreements = transport->peers.unknown_agreements = 0;
    transport->turn =
        (struct hm_in_turn){transport->turn.number + 1, .priority_link = transport->turn.waiting};
    detect_snapshot_restore(transport);
    hm_transport_flush(transport);
}

static void on_due(void *user)
{
    struct hm_transport *transport = user;
    hm_in_tick(transport);
    hm_port_unreachable_tick(transport);
    transport->timing_changed = true;
}

/* The smaller value, but at least 1. */
static size_t cap_limit(size_t value, size_t max_value)
{
    return max_value == 0 ? 1 : hm_min(value, max_value);
}

static void set_limits(struct hm_transport_limits *limits)
{
#define SET_DEFAULT(field, usual) limits->field = limits->field ? limits->field : (usual)
    SET_DEFAULT(queue_bytes_max, 32u << 20);
    SET_DEFAULT(accepted_max, HM_TRANSPORT_STREAMS_MAX);
    SET_DEFAULT(in_bytes_max, 256u << 20);
    SET_DEFAULT(unproved_max, 1024);
    SET_DEFAULT(unproved_per_host_max, 64);
    SET_DEFAULT(senders_max, 16384);
    SET_DEFAULT(handshake_ms, 5000);
    SET_DEFAULT(idle_ms, 60000);
    SET_DEFAULT(hold_after_ms, 1000);
    SET_DEFAULT(backoff_min_ms, 50);
    SET_DEFAULT(backoff_max_ms, 1000);
#undef SET_DEFAULT
    /* With a low descriptor limit, as in nginx, leave descriptors for other uses. */
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur != RLIM_INFINITY) {
        size_t max_files = (size_t)files.rlim_cur;
        limits->accepted_max = cap_limit(limits->accepted_max, max_files / 2);
        limits->unproved_max = cap_limit(limits->unproved_max, max_files / 8);
    }
}

static void init_peers(struct hm_transport *transport)
{
    uint64_t seed;
    randombytes_buf(&seed, sizeof seed);
    transport->peers = (struct hm_peer_seal){.key = &transport->key,
                                             .sealer = &transport->sealer,
                                             .self = &transport->self,
                                             .is_impostor = transport->events.is_impostor};
    hm_peer_sessions_init(&transport->peers.sessions, transport->limits.senders_max, seed,
                          transport->events.knows_peer, transport->events.context);
}

struct hm_transport *hm_transport_new(uv_loop_t *loop, const struct hm_sockets *sockets,
                                      const struct hm_key *key,
                                      const struct hm_transport_limits *limits,
                                      const struct hm_transport_events *events)
{
    struct hm_transport *transport = hm_alloc(1, sizeof *transport);
    HM_ASSERT(sodium_init() >= 0);
    transport->loop = loop;
    transport->sockets = *sockets;
    transport->key = *key;
    transport->events = *events;
    if (limits != NULL) {
        transport->limits = *limits;
    }
    set_limits(&transport->limits);
    transport->counters.streams_in_max = transport->limits.accepted_max;
    transport->handshakes = (struct hm_handshake_budget){
        .turn_us = HM_HANDSHAKE_TURN_US, .timeout_ms = transport->limits.handshake_ms};
    hm_out_init(transport);
    hm_token_hash_key(key, transport->enrollment.key_hash);
    randombytes_buf(&transport->enrollment.seed, sizeof transport->enrollment.seed);
    init_peers(transport);
    renew_salt(transport);
    hm_datagrams_init(transport);
    hm_in_init(transport);
    transport->timer = hm_timer_open(loop, on_due, transport);
    transport->prepare = hm_alloc(1, sizeof *transport->prepare);
    uv_prepare_init(loop, transport->prepare);
    transport->prepare->data = transport;
    uv_prepare_start(transport->prepare, on_prepare);
    return transport;
}

void hm_transport_free(struct hm_transport *transport)
{
    if (transport == NULL) {
        return;
    }
    hm_handle_close((uv_handle_t *)transport->prepare);
    hm_timer_close(transport->timer);
    hm_datagrams_fini(transport);
    hm_routes_fini(&transport->routes);
    hm_enrollment_fini(&transport->enrollment);
    hm_port_unreachable_fini(transport);
    hm_out_fini(transport);
    hm_in_fini(transport);
    hm_cluster_requests_fini(transport);
    hm_sockets_close(&transport->sockets);
    hm_sealer_fini(&transport->sealer);
    hm_peer_seal_fini(&transport->peers);
    hm_key_wipe(&transport->key);
    hm_key_wipe(&transport->federation);
    hm_free(transport);
}

void hm_transport_set_cluster(struct hm_transport *transport, uint64_t cluster)
{
    transport->cluster = cluster;
}

void hm_transport_federate(struct hm_transport *transport, const struct hm_key *key)
{
    transport->federation = *key;
}

void hm_transport_set_self(struct hm_transport *transport, const struct hm_id *id)
{
    transport->self = *id;
}

void hm_transport_sign(struct hm_transport *transport, const struct hm_node_key *key)
{
    transport->own = transport->peers.own = key;
}

struct hm_id hm_transport_signer(const struct hm_transport *transport)
{
    return transport->signer;
}

void hm_transport_send_to(struct hm_transport *transport, const struct hm_receiver *to, bool stream,
                          bool brief, struct hm_bytes payload)
{
    if (payload.size > PAYLOAD_BYTES_MAX) {
        return; /* drop it instead of asserting: another node may have chosen the size */
    }
    if (stream || payload.size > HM_WIRE_DATAGRAM_BYTES_MAX) {
        hm_out_send(transport, to, payload);
    } else if (hm_id_is_none(&to->id)) {
        hm_seal_shared(&transport->sealer, transport->cluster, payload, &transport->frames);
        hm_datagrams_queue(transport, &to->addr);
    } else {
        HM_ASSERT(transport->own != NULL);
        hm_routes_send(transport, to, brief, payload);
    }
}

const struct hm_transport_counters *hm_transport_counters(const struct hm_transport *transport)
{
    return &transport->counters;
}
