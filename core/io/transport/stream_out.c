/* Outgoing streams of the transport: connected on demand or held open, written in order, closed
 * when idle. */
#include "core/base/hash.h"
#include "core/base/memory.h"
#include "core/io/transport/transport_internal.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sodium.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

/* Maximum size of the sealed frames that wait to be written. */
#define WIRE_BYTES_AHEAD (256u << 10)
#define QUEUES_BYTES_MAX (256u << 20) /* maximum queued bytes of all links together */
#define RECOUNT_BYTES    (8u << 20)
#define RESTART_TRIES    20u          /* attempts before the backoff doubles */
#define KEEP_BYTES       (256u << 10) /* buffers larger than this are freed when empty */
#define FORGET_MS        10000        /* how long the backoff of an unused link is remembered */
/* A stream that lasted less than this counts as a failure. */
#define STREAM_LIFETIME_MIN_MS 1000
#define CONNECT_MS             200   /* a connection attempt that takes longer counts as stalled */
#define RENEW_MS               10000 /* minimum interval between forced reconnections */
/* Limit for a stream's unsent bytes in the kernel (TCP_NOTSENT_LOWAT), so that completed writes
 * reflect the actual progress on a slow link. */
#define UNSENT_BYTES (128 << 10)
/* TCP keepalive idle time. It is long, because there may be many held streams without traffic. */
#define IDLE_S 60

enum out_stage {
    OUT_CLOSED, /* fd is -1; may wait for retry_at */
    OUT_CONNECTING,
    OUT_GREETING, /* our preamble was sent, and the peer's is awaited */
    OUT_UP,
};

struct hm_out_link {
    struct hm_transport *transport;
    struct hm_addr addr;
    bool has_priority; /* at the last connection attempt */
    enum out_stage stage;
    uint32_t slot; /* index in hm_transport.out */
    TAILQ_ENTRY(hm_out_link) in_dirty;
    struct hm_timer *timer; /* fires at or before deadline_of(), unless the link is dirty */
    bool dirty;             /* the link is in hm_transport.out_dirty */
    bool held;              /* stays connected without anything to send */
    hm_ms hold_at;          /* connects at this time if there is nothing to send */
    enum hm_status failed;  /* error to report in the next flush; until then nothing is queued */
    int fd;
    struct hm_watch *watch;
    struct hm_stream_seal seal;
    uint8_t own_preamble[HM_PREAMBLE_BYTES];
    uint8_t peer_greeting[HM_SIGNED_GREETING_BYTES];
    size_t peer_greeting_size;
    struct hm_id peer;   /* the node at the other end, which has proved its identity */
    struct hm_id key;    /* the ID of the peer's signing key; zero: unsigned */
    struct hm_buf queue; /* not yet sealed: size u32, receiver's id, cluster u64, payload */
    size_t queue_at;     /* offset in `queue` of the first byte not yet sealed */
    struct hm_buf wire;  /* sealed frames that wait to be written */
    size_t wire_at;      /* offset in `wire` of the first byte not yet written */
    hm_ms began;         /* when `stage` was entered */
    hm_ms used;          /* when something was sent last */
    hm_ms renewed_at;    /* time of the last forced reconnection; 0: never */
    hm_ms retry_at;      /* no attempt before this time */
    hm_ms backoff;       /* current retry delay; 0: the last attempt succeeded */
    hm_ms failing_since; /* time of the first failure since the last success */
};

static void mark_dirty(struct hm_out_link *link)
{
    if (!link->dirty) {
        link->dirty = true;
        TAILQ_INSERT_TAIL(&link->transport->out_dirty, link, in_dirty);
        link->transport->out_dirty_count++;
    }
}

static bool has_queued(const struct hm_out_link *link)
{
    return link->queue_at < link->queue.size;
}

/* True if the link needs a connection. */
static bool is_wanted(const struct hm_out_link *link)
{
    return has_queued(link) || link->held;
}

/* The time of the next attempt. Queued payloads wait for the backoff only, a held link also for
 * `hold_at`. */
static hm_ms connect_at(const struct hm_out_link *link)
{
    return has_queued(link) || link->hold_at < link->retry_at ? link->retry_at : link->hold_at;
}

static hm_ms deadline_of(const struct hm_out_link *link)
{
    const struct hm_transport_limits *limits = &link->transport->limits;
    switch (link->stage) {
    case OUT_CONNECTING:
    case OUT_GREETING:
        return link->began + limits->handshake_ms;
    case OUT_UP:
        return link->held ? HM_NEVER : link->used + limits->idle_ms;
    default:
        return is_wanted(link) ? connect_at(link) : link->used + FORGET_MS;
    }
}

/* Must be called when the link's deadline may have become earlier. */
static void set_timer(struct hm_out_link *link)
{
    hm_ms at = deadline_of(link);
    hm_ms now = hm_transport_now(link->transport);
    hm_ms delay_ms = at > now ? at - now : 0;
    hm_timer_set(link->timer, at == HM_NEVER ? HM_NEVER : delay_ms);
}

static void set_stage(struct hm_out_link *link, enum out_stage stage)
{
    if (link->stage != OUT_CLOSED) {
        link->transport->counters.streams_out--;
    }
    if (stage != OUT_CLOSED) {
        link->transport->counters.streams_out++;
    }
    link->stage = stage;
    link->began = hm_transport_now(link->transport);
    set_timer(link);
}

static bool has_unwritten(const struct hm_out_link *link)
{
    return has_queued(link) || link->wire_at < link->wire.size;
}

static void drop_queue(struct hm_out_link *link)
{
    hm_buf_fini(&link->queue);
    hm_buf_fini(&link->wire);
    link->queue_at = 0;
    link->wire_at = 0;
}

/* Closes the connection, drops what is queued, sets the backoff, and reports stream_down. */
static void close_stream(struct hm_out_link *link, enum hm_status why)
{
    struct hm_transport *transport = link->transport;
    const struct hm_transport_limits *limits = &transport->limits;
    hm_ms now = hm_transport_now(transport);
    bool lasted = link->stage == OUT_UP && now - link->began >= STREAM_LIFETIME_MIN_MS;
    bool silent = !has_queued(link);
    hm_watch_close(link->watch);
    link->watch = NULL;
    hm_close(link->fd);
    link->fd = -1;
    link->failed = HM_OK;
    drop_queue(link);
    hm_stream_seal_fini(&link->seal);
    if (why == HM_OK || lasted) {
        link->backoff = 0;
    } else if (!link->backoff) {
        link->backoff = limits->backoff_min_ms;
        link->failing_since = now;
    } else if (now >= link->failing_since + (hm_ms)RESTART_TRIES * limits->backoff_min_ms) {
        link->backoff *= 2;
        link->backoff = hm_min(link->backoff, limits->backoff_max_ms);
    }
    link->hold_at = now + link->backoff;
    link->retry_at = silent && link->backoff ? now + limits->backoff_min_ms : link->hold_at;
    link->used = now;
    set_stage(link, OUT_CLOSED);
    transport->events.stream_down(transport->events.context, &link->addr, why);
}

/* ---- writing ---- */

/* True if the node at the other end is the receiver of a queued payload. A payload for another node
 * is dropped, as if that node were unreachable. */
static bool is_for_peer(const struct hm_out_link *link, const uint8_t *receiver)
{
    struct hm_id id;
    memcpy(id.bytes, receiver, sizeof id.bytes);
    return hm_id_is_none(&id) || hm_id_equal(&id, &link->peer);
}

/* True if the link may reconnect because payloads are for another node than the connected one. The
 * address may have moved to another machine: a stream to a machine that lost its power stays open
 * until TCP gives up. */
static bool may_renew(const struct hm_out_link *link)
{
    hm_ms now = hm_transport_now(link->transport);
    return now - link->began >= STREAM_LIFETIME_MIN_MS &&
           (!link->renewed_at || now - link->renewed_at >= RENEW_MS);
}

static bool is_next_for_another(const struct hm_out_link *link)
{
    const uint8_t *receiver = link->queue.data + link->queue_at + sizeof(uint32_t);
    return has_queued(link) && !is_for_peer(link, receiver);
}

/* Reads the next entry of the queue, which stays there. */
static struct hm_bytes peek_payload(const struct hm_out_link *link, struct hm_bytes *receiver)
{
    struct hm_reader in = hm_reader_of(
        (struct hm_bytes){link->queue.data + link->queue_at, link->queue.size - link->queue_at});
    uint32_t size = hm_get_u32(&in);
    *receiver = hm_get_bytes(&in, sizeof link->peer);
    struct hm_bytes payload = hm_get_bytes(&in, size);
    HM_ASSERT(!in.bad);
    return payload;
}

/* `queued` begins with the cluster ID. */
static enum hm_status authorize_receiver(const struct hm_out_link *link, struct hm_bytes queued)
{
    struct hm_bytes payload = {queued.data + HM_STREAM_CLUSTER_BYTES,
                               queued.size - HM_STREAM_CLUSTER_BYTES};
    const struct hm_transport_events *events = &link->transport->events;
    return events->authorize_receiver
               ? events->authorize_receiver(events->context, &link->peer, &link->key, payload)
               : HM_OK;
}

/* Reconnects, and keeps the queue. */
static void reconnect_link(struct hm_out_link *link)
{
    struct hm_buf queue = {0};
    hm_buf_append(&queue, link->queue.data + link->queue_at, link->queue.size - link->queue_at);
    link->renewed_at = hm_transport_now(link->transport);
    close_stream(link, HM_OK);
    /* Queued by the stream_down callback. */
    hm_buf_append(&queue, link->queue.data, link->queue.size);
    drop_queue(link);
    link->queue = queue;
    mark_dirty(link);
}

static void seal_ahead(struct hm_out_link *link)
{
    while (has_queued(link) && link->wire.size - link->wire_at < WIRE_BYTES_AHEAD) {
        struct hm_bytes receiver, payload = peek_payload(link, &receiver);
        bool is_lost = !is_for_peer(link, receiver.data);
        if (is_lost && may_renew(link)) {
            return;
        }
        link->queue_at += sizeof(uint32_t) + receiver.size + payload.size;
        /* Members and keys may have changed since the greeting. */
        enum hm_status verdict = is_lost ? HM_DENIED : authorize_receiver(link, payload);
        if (verdict != HM_OK) {
            if (verdict == HM_DENIED) {
                link->transport->counters.misdirected++;
            } else if (verdict == HM_UNSEALED) {
                link->transport->counters.forged++;
            }
            continue;
        }
        size_t before = link->wire.size;
        hm_stream_seal(&link->seal, payload, &link->wire);
        link->transport->counters.frames_out++;
        link->transport->counters.bytes_out += link->wire.size - before;
    }
}

/* Empties a buffer that is processed up to its end, and frees it if a burst made it large.
 * Otherwise drops the processed bytes once they are the larger part. */
static void reset_if_done(struct hm_buf *buf, size_t *at)
{
    if (*at == buf->size) {
        hm_buf_reuse(buf, KEEP_BYTES);
        *at = 0;
    } else if (*at > KEEP_BYTES && *at > buf->size / 2) {
        HM_REMOVE(buf->data, buf->size, 0, *at);
        *at = 0;
    }
}

static enum hm_status status_of_error(int error)
{
    return error == ECONNRESET || error == EPIPE ? HM_IO : HM_UNREACHABLE;
}

/* Seals and writes until the queue is empty or the socket is full. */
static void write_out(struct hm_out_link *link)
{
    for (;;) {
        if (is_next_for_another(link) && may_renew(link)) {
            reconnect_link(link);
            return;
        }
        seal_ahead(link);
        size_t left = link->wire.size - link->wire_at;
        ssize_t done =
            left ? send(link->fd, link->wire.data + link->wire_at, left, MSG_NOSIGNAL) : 0;
        if (done < 0 && errno == EINTR) {
            continue;
        }
        if (done < 0 && errno != EAGAIN) {
            close_stream(link, status_of_error(errno));
            return;
        }
        link->wire_at += done > 0 ? (size_t)done : 0;
        HM_ASSERT(link->wire_at <= link->wire.size && link->queue_at <= link->queue.size);
        reset_if_done(&link->wire, &link->wire_at);
        reset_if_done(&link->queue, &link->queue_at);
        if (done > 0 && has_unwritten(link)) {
            hm_transport_report_progress(link->transport, &link->addr);
        }
        if (done < 0 || !has_unwritten(link)) {
            hm_watch_set(link->watch, HM_WATCH_READ | (done < 0 ? HM_WATCH_WRITE : 0));
            return;
        }
    }
}

/* ---- connecting ---- */

static void on_connected(struct hm_out_link *link)
{
    int error = 0;
    socklen_t size = sizeof error;
    uint8_t random[HM_PREAMBLE_RANDOM_BYTES];
    if (getsockopt(link->fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0 || error != 0) {
        close_stream(link, HM_UNREACHABLE);
        return;
    }
    randombytes_buf(random, sizeof random);
    hm_preamble_make(&link->transport->key, link->transport->cluster, random, link->own_preamble);
    if (link->transport->own) {
        hm_preamble_mark(&link->transport->key, link->own_preamble);
    }
    if (send(link->fd, link->own_preamble, sizeof link->own_preamble, MSG_NOSIGNAL) !=
        (ssize_t)sizeof link->own_preamble) {
        close_stream(link, HM_IO);
        return;
    }
    link->peer_greeting_size = 0;
    set_stage(link, OUT_GREETING);
    hm_watch_set(link->watch, HM_WATCH_READ);
}

/* Queues the frame that proves possession of the cluster key and, if this end has a node key, of
 * that key. Returns false if the peer is an impostor, or if the greeting is forged or lacks the
 * signature, which a relay can remove without any key. */
static bool seal_proof(struct hm_out_link *link)
{
    struct hm_transport *transport = link->transport;
    const bool is_signed = transport->own != NULL;
    struct hm_stream_seal first = link->seal;
    struct hm_handshake handshake;
    HM_LOCAL(hm_buf, proof);
    bool ok = true;
    link->key = (struct hm_id){{0}};
    hm_put_u64(&proof, transport->cluster);
    if (is_signed) {
        randombytes_buf(handshake.secret, sizeof handshake.secret);
        ok = link->peer_greeting[0] == HM_SEAL_VERSION_SIGNED &&
             hm_hello_make(&handshake, transport->own, &transport->self, link->own_preamble,
                           link->peer_greeting, hm_buf_extend(&proof, HM_HELLO_BYTES), &link->seal,
                           &link->key) &&
             hm_id_matches_key(&link->peer, &link->key) &&
             !hm_transport_is_impostor(transport, &handshake);
        hm_wipe(&handshake, sizeof handshake);
    }
    struct hm_bytes receiver;
    ok = ok && (!has_queued(link) ||
                authorize_receiver(link, peek_payload(link, &receiver)) != HM_UNSEALED);
    if (ok) {
        hm_stream_seal(is_signed ? &first : &link->seal, hm_buf_view(&proof), &link->wire);
    }
    hm_stream_seal_fini(&first);
    return ok;
}

static void read_greeting(struct hm_out_link *link)
{
    struct hm_transport *transport = link->transport;
    ssize_t got = recv(link->fd, link->peer_greeting + link->peer_greeting_size,
                       sizeof link->peer_greeting - link->peer_greeting_size, 0);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) {
        return;
    }
    if (got <= 0) {
        /* A peer with another key closes without an answer. */
        close_stream(link, got == 0 ? HM_UNSEALED : status_of_error(errno));
        return;
    }
    link->peer_greeting_size += (size_t)got;
    bool is_signed = transport->own && link->peer_greeting[0] == HM_SEAL_VERSION_SIGNED;
    if (link->peer_greeting_size < (is_signed ? HM_SIGNED_GREETING_BYTES : HM_GREETING_BYTES)) {
        return;
    }
    if (hm_greeting_read(&transport->key, link->own_preamble, link->peer_greeting, &link->peer,
                         &link->seal) != HM_OK) {
        transport->counters.unsealed++;
        close_stream(link, HM_UNSEALED);
        return;
    }
    if (!seal_proof(link)) {
        transport->counters.forged++;
        close_stream(link, HM_UNSEALED);
        return;
    }
    link->used = hm_transport_now(transport);
    set_stage(link, OUT_UP);
    mark_dirty(link);
    transport->events.stream_up(transport->events.context, &link->addr);
}

static void on_greeting(struct hm_out_link *link)
{
    struct hm_handshake_budget *budget = &link->transport->handshakes;
    hm_ms age_ms = hm_transport_now(link->transport) - link->began;
    enum hm_handshake_decision decision =
        hm_handshake_budget_request(budget, HM_HANDSHAKE_CONNECT, age_ms, link->has_priority);
    if (decision == HM_HANDSHAKE_ABANDON) {
        link->transport->counters.turned_away++;
        close_stream(link, HM_TIMEOUT);
    } else if (decision == HM_HANDSHAKE_RUN) {
        uint64_t began_ns = uv_hrtime();
        read_greeting(link);
        hm_handshake_budget_charge(budget, HM_HANDSHAKE_CONNECT, (uv_hrtime() - began_ns) / 1000);
    }
}

/* The peer never sends on this stream. Readable means that it has closed the stream, or sent bytes
 * against the protocol. */
static void on_readable(struct hm_out_link *link)
{
    uint8_t byte;
    ssize_t got = recv(link->fd, &byte, 1, 0);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) {
        return;
    }
    if (got > 0) {
        link->transport->counters.malformed++;
    }
    close_stream(link, got < 0 ? status_of_error(errno) : HM_IO);
}

static void on_ready(void *user, int events)
{
    struct hm_out_link *link = user;
    if (link->stage == OUT_CONNECTING) {
        on_connected(link);
    } else if (link->stage == OUT_GREETING) {
        on_greeting(link);
    } else {
        if (events & HM_WATCH_READ) {
            on_readable(link);
        }
        if (link->stage == OUT_UP && (events & HM_WATCH_WRITE)) {
            write_out(link);
        }
    }
}

/* Binds the socket to the address that datagrams are sent from. Limits per address at the peer then
 * count this node alone, and a firewall that admits the address admits streams and datagrams. If
 * binding fails, the system chooses the address. */
static void bind_source_address(const struct hm_transport *transport, int fd, int family)
{
    const int on = 1;
    struct hm_addr own = transport->sockets.addr;
    struct sockaddr_storage name;
    own.port = 0;
    socklen_t size = hm_socket_address(&own, family, &name);
    if (size && setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof on) == 0) {
        (void)!bind(fd, (struct sockaddr *)&name, size);
    }
}

int hm_out_connect(const struct hm_transport *transport, const struct hm_addr *to, int *fd)
{
    const int unsent = UNSENT_BYTES;
    int family = to->family == 6 ? AF_INET6 : AF_INET;
    struct sockaddr_storage name;
    socklen_t size = hm_socket_address(to, family, &name);
    *fd = size ? socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0) : -1;
    if (*fd < 0) {
        return size ? errno : EAFNOSUPPORT;
    }
    /* Other nodes choose the addresses, so reserve the last eighth of the descriptors for files
     * and clients. */
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0 && (rlim_t)*fd >= files.rlim_cur / 8 * 7) {
        return EMFILE;
    }
    hm_stream_options(transport, *fd, IDLE_S);
    /* Other congestion control algorithms fill a modem's buffer, which delays or drops probes.
     * If the kernel lacks BBR, the default applies. */
    (void)!setsockopt(*fd, IPPROTO_TCP, TCP_CONGESTION, "bbr", 3);
    (void)!setsockopt(*fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent, sizeof unsent);
    bind_source_address(transport, *fd, family);
    return connect(*fd, (struct sockaddr *)&name, size) == 0 ? 0 : errno;
}

static void connect_link(struct hm_out_link *link)
{
    struct hm_transport *transport = link->transport;
    set_stage(link, OUT_CONNECTING);
    link->has_priority = hm_transport_is_priority_address(transport, &link->addr);
    int error = hm_out_connect(transport, &link->addr, &link->fd);
    if (error != 0 && error != EINPROGRESS) {
        close_stream(link, error == EMFILE || error == ENFILE ? HM_BUSY : HM_UNREACHABLE);
        return;
    }
    link->watch = hm_watch_open(transport->loop, link->fd, HM_WATCH_WRITE, on_ready, link);
    HM_ASSERT(link->watch != NULL);
}

/* ---- the table of links ---- */

static struct hm_out_link *find_link(struct hm_transport *transport, const struct hm_addr *addr,
                                     uint64_t hash)
{
    uint32_t at = HM_INDEX_FIND(&transport->out_by_addr, hash, slot,
                                hm_addr_equal(&transport->out[slot]->addr, addr));
    return at == HM_INDEX_END ? NULL : transport->out[at];
}

static uint64_t hash_ip(const struct hm_addr *addr)
{
    return hm_hash(0, (struct hm_bytes){addr->ip, sizeof addr->ip});
}

static void free_link(struct hm_out_link *link)
{
    hm_timer_close(link->timer);
    hm_watch_close(link->watch);
    hm_close(link->fd);
    drop_queue(link);
    hm_stream_seal_fini(&link->seal);
    hm_free(link);
}

/* Removes a closed link from the table. The last link moves into its slot. */
static void forget_link(struct hm_out_link *link)
{
    struct hm_transport *transport = link->transport;
    struct hm_out_link *last = transport->out[--transport->out_count];
    HM_ASSERT(link->stage == OUT_CLOSED && !link->dirty);
    hm_index_remove(&transport->out_by_addr, hm_hash_addr(&link->addr), link->slot);
    hm_index_remove(&transport->out_by_ip, hash_ip(&link->addr), link->slot);
    if (last != link) {
        hm_index_move(&transport->out_by_addr, hm_hash_addr(&last->addr), last->slot, link->slot);
        hm_index_move(&transport->out_by_ip, hash_ip(&last->addr), last->slot, link->slot);
        last->slot = link->slot;
        transport->out[last->slot] = last;
    }
    free_link(link);
}

static void on_timer(void *user)
{
    struct hm_out_link *link = user;
    hm_ms now = hm_transport_now(link->transport);
    if (now < deadline_of(link)) { /* the link was used since the timer was set */
        set_timer(link);
    } else if (link->stage == OUT_CONNECTING) {
        close_stream(link, HM_UNREACHABLE);
    } else if (link->stage == OUT_GREETING) {
        close_stream(link, HM_UNSEALED);
    } else if (link->stage == OUT_UP && has_unwritten(link)) {
        link->used = now;
        set_timer(link);
    } else if (link->stage == OUT_UP) {
        close_stream(link, HM_OK);
    } else if (is_wanted(link) || link->dirty) {
        mark_dirty(link);
    } else {
        forget_link(link);
    }
}

static struct hm_out_link *find_or_make(struct hm_transport *transport, const struct hm_addr *addr)
{
    uint64_t hash = hm_hash_addr(addr);
    struct hm_out_link *link = find_link(transport, addr, hash);
    if (link) {
        return link;
    }
    link = hm_alloc(1, sizeof *link);
    link->transport = transport;
    link->addr = *addr;
    link->slot = (uint32_t)transport->out_count;
    link->timer = hm_timer_open(transport->loop, on_timer, link);
    link->fd = -1;
    link->used = hm_transport_now(transport);
    hm_index_add(&transport->out_by_addr, hash, link->slot);
    hm_index_add(&transport->out_by_ip, hash_ip(addr), link->slot);
    HM_APPEND(transport->out, transport->out_count) = link;
    return link;
}

/* Drops the longest queues until the total is within QUEUES_BYTES_MAX. Other nodes choose the
 * addresses, and the receivers might never read. */
static void limit_queues(struct hm_transport *transport)
{
    transport->out_uncounted = 0;
    for (;;) {
        struct hm_out_link *longest = NULL;
        size_t total = 0;
        size_t longest_size = 0;
        for (size_t i = 0; i < transport->out_count; i++) {
            size_t size = transport->out[i]->queue.size + transport->out[i]->wire.size;
            total += size;
            if (size > longest_size) {
                longest = transport->out[i];
                longest_size = size;
            }
        }
        if (total <= QUEUES_BYTES_MAX) {
            return;
        }
        drop_queue(longest);
        longest->failed = HM_FULL;
        mark_dirty(longest);
    }
}

void hm_out_send(struct hm_transport *transport, const struct hm_receiver *to,
                 struct hm_bytes payload)
{
    struct hm_out_link *link = find_or_make(transport, &to->addr);
    mark_dirty(link);
    if (link->failed != HM_OK) {
        return;
    }
    if (link->queue.size - link->queue_at + payload.size > transport->limits.queue_bytes_max) {
        drop_queue(link);
        link->failed = HM_FULL;
        return;
    }
    hm_put_u32(&link->queue, (uint32_t)(payload.size + HM_STREAM_CLUSTER_BYTES));
    hm_buf_append(&link->queue, to->id.bytes, sizeof to->id.bytes);
    hm_put_u64(&link->queue, transport->cluster);
    hm_buf_append(&link->queue, payload.data, payload.size);
    link->used = hm_transport_now(transport);
    transport->out_uncounted += payload.size;
    if (transport->out_uncounted > RECOUNT_BYTES) {
        limit_queues(transport);
    }
}

void hm_transport_hold(struct hm_transport *transport, const struct hm_addr *to, bool hold)
{
    struct hm_out_link *link =
        hold ? find_or_make(transport, to) : find_link(transport, to, hm_hash_addr(to));
    if (!link || link->held == hold) {
        return;
    }
    link->held = hold;
    link->hold_at = hm_transport_now(transport) + transport->limits.hold_after_ms;
    set_timer(link);
}

/* Returns true if the connection is stalled in TCP's retransmission backoff, in which TCP could
 * take seconds to detect that the peer is reachable again. */
static bool is_stalled(const struct hm_out_link *link)
{
    struct tcp_info info;
    socklen_t size = sizeof info;
    hm_ms now = hm_transport_now(link->transport);
    if (link->stage == OUT_CONNECTING) { /* over a slow link the next attempt may take longer */
        return now >= link->began + CONNECT_MS &&
               (!link->renewed_at || now >= link->renewed_at + RENEW_MS);
    }
    return now >= link->began + STREAM_LIFETIME_MIN_MS && now < link->used + RENEW_MS &&
           getsockopt(link->fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 && info.tcpi_backoff > 0;
}

static void end_backoff(struct hm_out_link *link)
{
    if (link->stage != OUT_CLOSED && is_stalled(link)) {
        reconnect_link(link);
    } else if (link->stage == OUT_CLOSED && link->backoff) {
        hm_ms due_at = link->began + link->transport->limits.backoff_min_ms;
        link->retry_at = hm_min(link->retry_at, due_at);
        link->hold_at = hm_min(link->hold_at, due_at);
        link->backoff = 0;
        set_timer(link);
    }
}

void hm_out_received(struct hm_transport *transport, const struct hm_addr *from)
{
    struct hm_out_link *link = find_link(transport, from, hm_hash_addr(from));
    if (link) {
        end_backoff(link);
    }
}

void hm_out_received_host(struct hm_transport *transport, const struct hm_addr *from)
{
    /* end_backoff() invokes callbacks, which can add links to the index. */
    HM_AUTO_FREE struct hm_out_link **links = NULL;
    size_t count = 0;
    size_t cursor = 0;
    uint64_t hash = hash_ip(from);
    for (uint32_t at; (at = hm_index_next(&transport->out_by_ip, hash, &cursor)) != HM_INDEX_END;) {
        if (memcmp(transport->out[at]->addr.ip, from->ip, sizeof from->ip) == 0) {
            HM_APPEND(links, count) = transport->out[at];
        }
    }
    HM_EACH(links, count, link) {
        end_backoff(*link);
    }
}

void hm_out_renew(struct hm_transport *transport)
{
    for (size_t i = 0; i < transport->out_count; i++) {
        if (transport->out[i]->stage != OUT_CLOSED) {
            reconnect_link(transport->out[i]);
        }
    }
}

static void flush_link(struct hm_out_link *link)
{
    link->dirty = false;
    TAILQ_REMOVE(&link->transport->out_dirty, link, in_dirty);
    link->transport->out_dirty_count--;
    if (link->failed != HM_OK) {
        close_stream(link, link->failed);
    } else if (link->stage == OUT_CLOSED) {
        if (is_wanted(link) && hm_transport_now(link->transport) >= connect_at(link)) {
            connect_link(link);
        } else {
            set_timer(link);
        }
    } else if (link->stage == OUT_UP && has_unwritten(link)) {
        write_out(link);
    }
}

void hm_out_flush(struct hm_transport *transport)
{
    /* Callbacks can make links dirty again without end, so those links wait for the next turn. */
    for (size_t left = transport->out_dirty_count; left > 0 && transport->out_dirty_count; left--) {
        flush_link(TAILQ_FIRST(&transport->out_dirty));
    }
    transport->timing_changed |= transport->out_dirty_count > 0;
}

hm_ms hm_out_deadline(const struct hm_transport *transport)
{
    return transport->out_dirty_count > 0 ? hm_transport_now(transport) : HM_NEVER;
}

void hm_out_init(struct hm_transport *transport)
{
    TAILQ_INIT(&transport->out_dirty);
}

void hm_out_fini(struct hm_transport *transport)
{
    HM_FREE_ALL(transport->out, transport->out_count, link, free_link(*link));
    hm_index_fini(&transport->out_by_addr);
    hm_index_fini(&transport->out_by_ip);
}
