/* Routes: which session (peer_seal.h) datagrams for a node at an address are sealed for.
 *
 * Any frame that opens is authentic, but it may be old: an attacker can have a process answer
 * hellos, and deliver the answers after that process has ended. So a route changes its session only
 * for an answer that echoes the salt that the route has named. That salt is a random challenge at
 * first, and later the salt of a process, which no earlier process can have known. */
#include "core/base/memory.h"
#include "core/io/transport/transport_internal.h"

#include <sodium.h>

/* Maximum size of the payloads retained in case the peer has not accepted them. */
#define UNCONFIRMED_BYTES_MAX 4096u
#define RETENTION_MS          1000u
/* Maximum addresses per node id, which has several after a move, behind NAT, or if cloned. */
#define ID_ROUTES_MAX 4u

enum route_state {
    ROUTE_UNRESOLVED,  /* `salt` is a challenge; payloads wait until the peer answers a hello */
    ROUTE_UNCONFIRMED, /* the peer may have restarted, so only full frames are sent */
    ROUTE_CONFIRMED,
};

/* By id and address: a cloned machine has the id of its original until one of them gets a new id.
 */
struct hm_peer_route {
    struct hm_id id;
    struct hm_addr addr;
    enum route_state state;
    /* The peer's salt, which frames refer to; with `id`, it identifies the session. */
    uint64_t salt;
    hm_ms used_at;
    hm_ms unconfirmed_since;   /* time of the first payload in `unconfirmed` */
    struct hm_buf unconfirmed; /* payloads sent since the peer's last frame: size u32, payload */
};

static uint64_t hash_id(const struct hm_transport *transport, const struct hm_id *id)
{
    return hm_hash_id(transport->peers.sessions.seed, id);
}

/* Iterates over the routes of an id, from *cursor = 0. */
static struct hm_peer_route *next_route(const struct hm_transport *transport,
                                        const struct hm_id *id, size_t *cursor)
{
    const struct hm_peer_routes *routes = &transport->routes;
    uint64_t hash = hash_id(transport, id);
    uint32_t slot;
    while ((slot = hm_index_next(&routes->by_id, hash, cursor)) != HM_INDEX_END) {
        if (hm_id_equal(&routes->items[slot].id, id)) {
            return &routes->items[slot];
        }
    }
    return NULL;
}

/* NULL: the route is unresolved, or its session was evicted. */
static const struct hm_peer_session *find_session(const struct hm_transport *transport,
                                                  const struct hm_peer_route *route)
{
    return route->state == ROUTE_UNRESOLVED
               ? NULL
               : hm_peer_sessions_find(&transport->peers.sessions, &route->id, route->salt);
}

void hm_routes_fini(struct hm_peer_routes *routes)
{
    HM_FREE_ALL(routes->items, routes->count, route, hm_buf_fini(&route->unconfirmed));
    hm_index_fini(&routes->by_id);
    *routes = (struct hm_peer_routes){0};
}

/* Makes room in a full table. Each session of a known key keeps the route to its own address, so at
 * least half of the table becomes free. A route that is dropped is resolved again when needed. */
static void drop_spare_routes(struct hm_transport *transport)
{
    struct hm_peer_routes *routes = &transport->routes;
    size_t count = 0;
    hm_index_clear(&routes->by_id);
    HM_EACH(routes->items, routes->count, route) {
        const struct hm_peer_session *session = find_session(transport, route);
        if (session && session->is_known && hm_addr_equal(&session->source, &route->addr)) {
            hm_index_add(&routes->by_id, hash_id(transport, &route->id), (uint32_t)count);
            routes->items[count++] = *route;
        } else {
            hm_buf_fini(&route->unconfirmed);
        }
    }
    routes->count = count;
}

/* Starts with the session whose payloads last came from the route's address, so that a reply needs
 * no hello. Without such a session the route is unresolved. */
static void reset_route(const struct hm_transport *transport, struct hm_peer_route *route)
{
    struct hm_session_cursor cursor = {0};
    const struct hm_peer_session *newest = NULL;
    const struct hm_peer_session *session;
    while (
        (session = hm_peer_sessions_next_of_key(&transport->peers.sessions, &route->id, &cursor))) {
        if (hm_id_equal(&session->peer.id, &route->id) &&
            hm_addr_equal(&session->source, &route->addr) &&
            (!newest || session->last_use > newest->last_use)) {
            newest = session;
        }
    }
    if (newest) {
        route->state = ROUTE_UNCONFIRMED;
        route->salt = newest->peer.salt;
    } else {
        route->state = ROUTE_UNRESOLVED;
        randombytes_buf(&route->salt, sizeof route->salt);
    }
}

static struct hm_peer_route *find_or_add_route(struct hm_transport *transport,
                                               const struct hm_receiver *to)
{
    struct hm_peer_routes *routes = &transport->routes;
    struct hm_peer_route *idlest = NULL;
    struct hm_peer_route *route;
    size_t cursor = 0;
    size_t count = 0;
    for (; (route = next_route(transport, &to->id, &cursor)); count++) {
        if (hm_addr_equal(&route->addr, &to->addr)) {
            return route;
        }
        if (!idlest || route->used_at < idlest->used_at) {
            idlest = route;
        }
    }
    if (count >= ID_ROUTES_MAX) {
        route = idlest;
        hm_buf_fini(&route->unconfirmed);
    } else {
        if (routes->count >= 2 * transport->limits.senders_max) {
            drop_spare_routes(transport);
        }
        hm_index_add(&routes->by_id, hash_id(transport, &to->id), (uint32_t)routes->count);
        route = &HM_APPEND(routes->items, routes->count);
    }
    *route = (struct hm_peer_route){.id = to->id, .addr = to->addr};
    reset_route(transport, route);
    return route;
}

/* Retains a payload for retransmission until a frame from the peer confirms the route. */
static void keep_payload(struct hm_peer_route *route, hm_ms now, struct hm_bytes payload)
{
    if (route->unconfirmed.size == 0 || now >= route->unconfirmed_since + RETENTION_MS ||
        route->unconfirmed.size + payload.size > UNCONFIRMED_BYTES_MAX) {
        hm_buf_clear(&route->unconfirmed);
        route->unconfirmed_since = now;
    }
    hm_put_u32(&route->unconfirmed, (uint32_t)payload.size);
    hm_buf_append(&route->unconfirmed, payload.data, payload.size);
}

void hm_routes_send(struct hm_transport *transport, const struct hm_receiver *to, bool brief,
                    struct hm_bytes payload)
{
    struct hm_peer_seal *seal = &transport->peers;
    struct hm_peer_route *route = find_or_add_route(transport, to);
    const struct hm_peer_session *session = find_session(transport, route);
    if (!session && route->state != ROUTE_UNRESOLVED) {
        reset_route(transport, route);
        session = find_session(transport, route);
    }
    route->used_at = hm_transport_now(transport);
    if (brief && route->state == ROUTE_CONFIRMED) {
        hm_peer_seal_brief(seal, transport->cluster, session, payload, &transport->frames);
    } else {
        keep_payload(route, route->used_at, payload);
        if (session) {
            hm_peer_seal_full(seal, transport->cluster, session, payload, &transport->frames);
        } else {
            hm_peer_seal_hello(seal, transport->cluster, &to->id, route->salt, &transport->frames);
        }
    }
    hm_datagrams_queue(transport, &to->addr);
}

void hm_routes_note_payload(struct hm_transport *transport, const struct hm_addr *from,
                            struct hm_peer_session *session)
{
    size_t cursor = 0;
    session->source = *from;
    for (struct hm_peer_route *route;
         (route = next_route(transport, &session->peer.id, &cursor));) {
        if (route->state != ROUTE_UNRESOLVED && route->salt == session->peer.salt) {
            route->state = ROUTE_CONFIRMED;
            hm_buf_fini(&route->unconfirmed);
        } else if (route->state == ROUTE_CONFIRMED) {
            route->state = ROUTE_UNCONFIRMED;
        }
    }
}

/* Returns the route that is waiting for this answer, or NULL. A machine with several addresses
 * may answer from a different address than the route's. */
static struct hm_peer_route *find_waiting_route(const struct hm_transport *transport,
                                                const struct hm_addr *from,
                                                const struct hm_peer_frame *answer)
{
    const struct hm_endpoint *peer = &answer->session->peer;
    struct hm_peer_route *found = NULL;
    size_t cursor = 0;
    for (struct hm_peer_route *route; (route = next_route(transport, &peer->id, &cursor));) {
        bool is_waiting = route->unconfirmed.size > 0 && route->salt == answer->named_salt &&
                          route->salt != peer->salt;
        if (is_waiting && (!found || hm_addr_equal(&route->addr, from))) {
            found = route;
        }
    }
    return found;
}

void hm_routes_handle_answer(struct hm_transport *transport, const struct hm_addr *from,
                             const struct hm_peer_frame *answer)
{
    struct hm_peer_route *route = find_waiting_route(transport, from, answer);
    if (!route) {
        return;
    }
    route->salt = answer->session->peer.salt;
    route->state = ROUTE_UNCONFIRMED;
    struct hm_reader unconfirmed = hm_reader_of(hm_buf_view(&route->unconfirmed));
    bool is_recent = hm_transport_now(transport) < route->unconfirmed_since + 2 * RETENTION_MS;
    while (is_recent && hm_reader_left(&unconfirmed) > 0) {
        struct hm_bytes payload = hm_get_bytes(&unconfirmed, hm_get_u32(&unconfirmed));
        hm_peer_seal_full(&transport->peers, transport->cluster, answer->session, payload,
                          &transport->frames);
        hm_datagrams_queue(transport, &route->addr);
        route->state = ROUTE_CONFIRMED; /* the peer establishes the session from this frame */
    }
    hm_buf_fini(&route->unconfirmed);
}
