/* The enrollment client of `hivemind join TOKEN`, which requests the cluster key from members. */
#include "modules/commands/setup/enroll_client.h"
#include "core/io/os/socket.h"

#include "core/base/words.h"
#include "core/crypto/enroll_frames.h"
#include "core/crypto/signatures.h"
#include "core/wire/message.h"

#include <hivemind/system.h>

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define PEERS_MAX        16u
#define PEERS_LISTED_MAX 3u /* maximum number of peers listed in an error */
#define TIMEOUT_MS       10000u
/* The delay between the first requests to successive addresses. */
#define NEXT_PEER_MS  200u
#define REPEAT_MS     400u /* first interval of repeats, doubled each time */
#define REPEAT_MAX_MS 2000u
/* The timeout if every address refuses the request, which allows for a node that is starting. */
#define REFUSED_MS    2000u
#define TCP_MS        1500u
#define NO_ANSWER_YET HM_TIMEOUT

/* The state of the request to one address. */
struct peer {
    struct hm_addr addr;
    int fd;           /* connected socket, so that only this address can answer; -1: none */
    int why;          /* errno of the last failure; 0: none */
    hm_ms request_at; /* time of the next request */
    hm_ms wait_ms;    /* interval until the request after that */
    bool accepts_tcp; /* accepts TCP connections; determined at the end for the error */
    char reason[512]; /* reason from the last non-final response; empty: none */
    enum hm_status reply_status;            /* status of that answer */
    struct hm_enroll_challenge challenge;   /* from the last signed answer that had one */
    uint8_t secret[HM_ENROLL_SECRET_BYTES]; /* secret of the request */
    uint8_t question[HM_ENROLL_FRAME_BYTES];
};

struct enrollment {
    const struct hm_enroll_options *request;
    struct peer peers[PEERS_MAX];
    size_t count;
    uint8_t machine[HM_ENROLL_SECRET_BYTES]; /* secret of this machine */
    hm_ms until;
};

/* ---- identity of this machine ---- */

/* The key depends on the token and the name, so that node IDs do not reveal that two nodes run
 * on the same machine. */
void hm_enroll_derive_key(const struct hm_enroll_options *request, uint8_t out[HM_KEY_BYTES])
{
    struct hm_name name = hm_name_lower(&request->name);
    crypto_generichash_state state;
    crypto_generichash_init(&state, request->secret->bytes, sizeof request->secret->bytes,
                            HM_ENROLL_SECRET_BYTES);
    crypto_generichash_update(&state, request->token->seed, HM_TOKEN_SEED_BYTES);
    crypto_generichash_update(&state, (const uint8_t *)name.text, name.size);
    crypto_generichash_final(&state, out, HM_ENROLL_SECRET_BYTES);
    hm_wipe(&state, sizeof state);
}

/* ---- addresses ---- */

static void add_peer(struct enrollment *enrollment, const struct hm_addr *addr)
{
    if (enrollment->count < PEERS_MAX && hm_addr_is_unicast(addr) &&
        !HM_FIND(enrollment->peers, enrollment->count, peer, hm_addr_equal(&peer->addr, addr))) {
        enrollment->peers[enrollment->count++] = (struct peer){.addr = *addr, .fd = -1};
    }
}

/* Resolves "HOST" or "HOST:PORT", and adds its addresses. A failure is appended to `error`. */
static void resolve_peer(struct enrollment *enrollment, const char *text, struct hm_buf *error)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM};
    struct hm_addr addr;
    struct addrinfo *found = NULL;
    char host[256];
    unsigned port = HM_DAEMON_PORT;
    char end = 0;
    if (hm_addr_parse(text, HM_DAEMON_PORT, &addr)) {
        add_peer(enrollment, &addr);
        return;
    }
    const char *colon = strrchr(text, ':');
    size_t size = colon ? (size_t)(colon - text) : strlen(text);
    bool has_valid_host = size > 0 && size < sizeof host;
    bool has_valid_port =
        !colon || (sscanf(colon + 1, "%5u%c", &port, &end) == 1 && port > 0 && port <= UINT16_MAX);
    if (!has_valid_host || !has_valid_port) {
        hm_buf_printf(error, "%s'%s' is not a valid node address: use HOST or HOST:PORT",
                      error->size ? "; " : "", text);
        return;
    }
    memcpy(host, text, size);
    host[size] = 0;
    int why = getaddrinfo(host, NULL, &hints, &found);
    if (why != 0) {
        hm_buf_printf(error, "%scannot resolve %s: %s", error->size ? "; " : "", host,
                      gai_strerror(why));
        return;
    }
    for (const struct addrinfo *at = found; at != NULL; at = at->ai_next) {
        addr = hm_socket_addr(at->ai_addr);
        addr.port = (uint16_t)port;
        add_peer(enrollment, &addr);
    }
    freeaddrinfo(found);
}

/* Resolves the comma-separated addresses. Returns HM_BAD_ARGUMENT if none is usable. */
static enum hm_status find_peers(struct enrollment *enrollment, struct hm_buf *error)
{
    HM_LOCAL(hm_buf, list);
    HM_LOCAL(hm_buf, unresolved);
    hm_buf_append(&list, enrollment->request->addresses.data, enrollment->request->addresses.size);
    char *rest = hm_buf_text(&list);
    for (char *word; (word = strsep(&rest, ",")) != NULL;) {
        if (*word) {
            resolve_peer(enrollment, word, &unresolved);
        }
    }
    if (enrollment->count > 0) {
        return HM_OK;
    }
    hm_buf_printf(error, "no cluster member to contact: %s",
                  unresolved.size
                      ? hm_buf_text(&unresolved)
                      : "append a member's address to the token, for example hm1-...@10.0.0.1");
    return HM_BAD_ARGUMENT;
}

/* ---- requests ---- */

/* Makes a new request, with a new ephemeral key. Members answer a repeated request with the same
 * bytes, so another answer needs another request. */
static void renew_request(struct enrollment *enrollment, struct peer *peer, hm_ms at)
{
    HM_LOCAL(hm_buf, body);
    uint8_t public_key[HM_TOKEN_PUBLIC_BYTES];
    HM_LOCAL(hm_node_key, key);
    hm_node_key_init(&key, enrollment->machine);
    hm_token_public(enrollment->request->token, public_key);
    hm_message_encode(
        &body,
        &HM_MSG(request_enroll, .public_key = {public_key, sizeof public_key},
                .key = {key.public_key, sizeof key.public_key}, .roles = enrollment->request->roles,
                .roles_count = enrollment->request->role_count, .name = enrollment->request->name,
                .control = enrollment->request->may_control, .challenge = peer->challenge));
    randombytes_buf(peer->secret, sizeof peer->secret);
    hm_enroll_build_request(enrollment->request->token, peer->secret, hm_buf_view(&body),
                            peer->question);
    hm_enroll_prove(enrollment->machine, peer->question);
    peer->wait_ms = REPEAT_MS;
    peer->request_at = at;
}

static void send_request(const struct hm_token *token, struct peer *peer, hm_ms now)
{
    uint8_t datagram[HM_ENROLL_FRAME_BYTES];
    memcpy(datagram, peer->question, sizeof datagram);
    hm_enroll_crypt_request(token->key_hash, datagram);
    if (peer->fd < 0) {
        peer->fd = hm_socket_connect(&peer->addr, SOCK_DGRAM);
    }
    if (peer->fd < 0 || send(peer->fd, datagram, sizeof datagram, 0) < 0) {
        peer->why = errno; /* error of this datagram, or an ICMP error about the last one */
    }
    peer->request_at = now + peer->wait_ms;
    peer->wait_ms = hm_min(2 * peer->wait_ms, REPEAT_MAX_MS);
}

static void copy_enrollment(const struct hm_enroll_answer *answer, const struct peer *peer,
                            const struct hm_key *key, struct hm_enroll_result *out)
{
    *out = (struct hm_enroll_result){.key = *key,
                                     .cluster = answer->cluster,
                                     .control_total = answer->control_total,
                                     .becomes_control = answer->becomes_control,
                                     .member = peer->addr,
                                     .observed_addr = answer->seen};
    snprintf(out->notice, sizeof out->notice, "%.*s", HM_TEXT(answer->reason));
    for (uint32_t i = 0; i < answer->controls_count && i < HM_ENROLL_CONTROLS_MAX; i++) {
        out->controls[out->control_count++] = answer->controls[i].addr;
    }
    for (uint32_t i = 0; i < answer->roles_count && i < HM_ENROLL_ROLES_MAX; i++) {
        out->roles[out->role_count++] = answer->roles[i].name;
    }
    for (uint32_t i = 0; i < answer->zones_count && i < HM_ENROLL_ZONES_MAX; i++) {
        struct hm_bytes zone = answer->zones[i].name;
        if (zone.size < HM_ENROLL_ZONE_BYTES) {
            memcpy(out->zones[out->zone_count++], zone.data, zone.size);
        }
    }
}

static const char *choose_advice(enum hm_status status, bool is_authentic)
{
    if (status == HM_NO_QUORUM) {
        return ". To see which control nodes are down, run `hivemind control status` on a member";
    }
    if (!is_authentic) {
        return ""; /* a forged refusal must not prompt the operator to change anything */
    }
    switch (status) {
    case HM_CONFLICT:
        return ". Start the node and repeat the command, which then generates a new key";
    case HM_BAD_CONFIG:
        return ". Restore that name in the configuration. To rename the machine, then run "
               "`hivemind join --rename NEW TOKEN`";
    case HM_NAME_TAKEN:
        return ". Choose another name with --name, or replace that machine with a token from "
               "`hivemind token create --name NAME`";
    case HM_NOT_FOUND:
    case HM_DENIED:
        return ". To get a new token, run `hivemind token create` on a control node";
    default:
        return "";
    }
}

/* Evaluates a refusal. NO_ANSWER_YET: keep trying, because the refusal is temporary or the leader
 * has not signed it. Otherwise returns the final answer of the cluster. */
static enum hm_status evaluate_refusal(struct enrollment *enrollment, struct peer *peer,
                                       const struct hm_enroll_answer *answer, bool is_authentic,
                                       struct hm_buf *error)
{
    peer->reply_status = (enum hm_status)answer->status;
    /* Anyone who has seen a token can send an unsigned answer, so strip suggested commands from
     * the reason and generate the advice locally. */
    struct hm_bytes reason = hm_text_before_commands(answer->reason);
    struct hm_bytes fallback = hm_bytes_of_text(
        peer->reply_status == HM_OK ? "accepted, but the signature or the cluster key is missing"
                                    : hm_status_text(peer->reply_status));
    const char *advice = choose_advice(peer->reply_status, is_authentic);
    snprintf(peer->reason, sizeof peer->reason, "%s replied%s: %.*s%s", HM_ADDR_TEXT(&peer->addr),
             is_authentic ? "" : " (unverified)", HM_TEXT(reason.size ? reason : fallback), advice);
    if (!is_authentic || peer->reply_status == HM_OK || peer->reply_status == HM_NOT_READY ||
        peer->reply_status == HM_NO_QUORUM) {
        renew_request(enrollment, peer, hm_now_ms() + REPEAT_MS);
        return NO_ANSWER_YET;
    }
    hm_buf_append_text(error, peer->reason);
    return peer->reply_status == HM_NOT_FOUND ? HM_DENIED : peer->reply_status;
}

static enum hm_status handle_reply(struct enrollment *enrollment, struct peer *peer,
                                   struct hm_enroll_result *out, struct hm_buf *error)
{
    uint8_t frame[HM_ENROLL_FRAME_BYTES + 1];
    ssize_t size = recv(peer->fd, frame, sizeof frame, 0);
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, bytes);
    struct hm_message message;
    struct hm_key key;
    bool has_key = false;
    enum hm_status status = NO_ANSWER_YET;
    if (size < 0) {
        if (errno != EAGAIN) {
            peer->why = errno;
        }
        return status;
    }
    peer->why = 0;
    if (hm_enroll_open(enrollment->request->token, peer->secret, peer->question,
                       (struct hm_bytes){frame, (size_t)size}, &key, &has_key, &bytes) == HM_OK &&
        hm_message_decode_only(hm_signature_strip(hm_buf_view(&bytes)), HM_MSG_enroll_answer,
                               &arena, &message) == HM_OK) {
        const struct hm_enroll_answer *answer = &message.enroll_answer;
        hm_message_make_plain(&message, &arena);
        bool is_authentic = hm_enroll_is_authentic(&key, peer->question, hm_buf_view(&bytes));
        bool is_enrolled = has_key && answer->status == HM_OK && answer->controls_count > 0;
        bool has_roles = enrollment->request->reads_roles && answer->challenges_count;
        if (is_authentic && (is_enrolled || has_roles)) {
            copy_enrollment(answer, peer, &key, out);
            status = HM_OK;
        } else if (is_authentic && answer->challenges_count) {
            peer->challenge = answer->challenges[0];
            renew_request(enrollment, peer, hm_now_ms());
        } else {
            status = evaluate_refusal(enrollment, peer, answer, is_authentic, error);
        }
    }
    if (has_key) {
        hm_key_wipe(&key);
    }
    return status;
}

/* Sends the requests that are due, and waits for a response until the next request is due. */
static enum hm_status exchange_messages(struct enrollment *enrollment, struct hm_enroll_result *out,
                                        struct hm_buf *error)
{
    struct pollfd fds[PEERS_MAX];
    hm_ms now = hm_now_ms();
    hm_ms next = enrollment->until;
    for (size_t i = 0; i < enrollment->count; i++) {
        struct peer *peer = &enrollment->peers[i];
        if (now >= peer->request_at) {
            send_request(enrollment->request->token, peer, now);
        }
        next = hm_min(peer->request_at, next);
        fds[i] = (struct pollfd){.fd = peer->fd, .events = POLLIN};
    }
    if (poll(fds, enrollment->count, next > now ? (int)(next - now) : 0) < 0 && errno != EINTR) {
        hm_buf_printf(error, "cannot wait for a response: %s", strerror(errno));
        return HM_IO;
    }
    enum hm_status status = NO_ANSWER_YET;
    for (size_t i = 0; i < enrollment->count && status == NO_ANSWER_YET; i++) {
        if (fds[i].fd >= 0 && fds[i].revents) {
            status = handle_reply(enrollment, &enrollment->peers[i], out, error);
        }
    }
    return status;
}

static bool is_refused_everywhere(const struct enrollment *enrollment)
{
    size_t refused = HM_SUM(enrollment->peers, enrollment->count, one, one->why == ECONNREFUSED);
    return refused == enrollment->count;
}

/* ---- diagnosing a timeout ---- */

/* Tries TCP at the unresponsive addresses. If a connection is accepted, a firewall probably
 * drops the datagrams. */
static void try_tcp(struct enrollment *enrollment)
{
    struct pollfd fds[PEERS_MAX];
    hm_ms until = hm_now_ms() + TCP_MS;
    size_t waiting = 0;
    for (size_t i = 0; i < enrollment->count; i++) {
        struct peer *peer = &enrollment->peers[i];
        bool silent = peer->why == 0 && !peer->reason[0];
        fds[i] = (struct pollfd){.fd = silent ? hm_socket_connect(&peer->addr, SOCK_STREAM) : -1,
                                 .events = POLLOUT};
        if (fds[i].fd >= 0) {
            waiting++;
        }
    }
    for (hm_ms now = hm_now_ms(); waiting > 0 && now < until; now = hm_now_ms()) {
        if (poll(fds, enrollment->count, (int)(until - now)) <= 0) {
            break;
        }
        for (size_t i = 0; i < enrollment->count; i++) {
            int error = 0;
            socklen_t size = sizeof error;
            if (fds[i].fd >= 0 && fds[i].revents) {
                getsockopt(fds[i].fd, SOL_SOCKET, SO_ERROR, &error, &size);
                enrollment->peers[i].accepts_tcp = error == 0;
                close(fds[i].fd);
                fds[i].fd = -1;
                waiting--;
            }
        }
    }
    for (size_t i = 0; i < enrollment->count; i++) {
        hm_close(fds[i].fd);
    }
}

static void explain_peer(const struct peer *peer, struct hm_buf *error)
{
    const char *text = HM_ADDR_TEXT(&peer->addr);
    if (peer->reason[0]) {
        hm_buf_append_text(error, peer->reason);
    } else if (peer->why == ECONNREFUSED) {
        hm_buf_printf(error,
                      "no node is listening at %s: start the node, or use the address that "
                      "`hivemind status` shows as `addr` on that machine",
                      text);
    } else if (peer->why != 0) {
        hm_buf_printf(error, "cannot reach %s: %s", text, strerror(peer->why));
    } else if (peer->accepts_tcp) {
        hm_buf_printf(error,
                      "%s accepts connections but does not respond to the token: the node belongs "
                      "to another cluster, is overloaded (try again, or put another member's "
                      "address after the @), or a firewall blocks port %u/udp",
                      text, peer->addr.port);
    } else {
        hm_buf_printf(error,
                      "%s does not respond: the machine is down, or a firewall blocks ports %u/udp "
                      "and %u/tcp",
                      text, peer->addr.port, peer->addr.port);
    }
}

static enum hm_status explain_error(struct enrollment *enrollment, struct hm_buf *error)
{
    try_tcp(enrollment);
    for (size_t i = 0; i < enrollment->count; i++) {
        if (enrollment->peers[i].reply_status == HM_NO_QUORUM) {
            hm_buf_append_text(error, enrollment->peers[i].reason);
            return HM_NO_QUORUM;
        }
    }
    for (size_t i = 0; i < enrollment->count && i < PEERS_LISTED_MAX; i++) {
        hm_buf_append_text(error, i ? "; " : "");
        explain_peer(&enrollment->peers[i], error);
    }
    if (enrollment->count > PEERS_LISTED_MAX) {
        hm_buf_printf(error, "; and %zu other addresses", enrollment->count - PEERS_LISTED_MAX);
    }
    return HM_UNREACHABLE;
}

/* ---- the whole exchange ---- */

enum hm_status hm_enroll(const struct hm_enroll_options *request, struct hm_enroll_result *out,
                         struct hm_buf *error)
{
    struct enrollment enrollment = {.request = request};
    if (sodium_init() < 0) {
        hm_buf_append_text(error, "cannot get random bytes from the operating system");
        return HM_IO;
    }
    if (!hm_name_is_label(&request->name)) {
        hm_buf_printf(error,
                      "'%s' is not a valid node name: use letters, digits and inner hyphens, as in "
                      "a DNS label",
                      request->name.text);
        return HM_BAD_ARGUMENT;
    }
    enum hm_status status = find_peers(&enrollment, error);
    if (status != HM_OK) {
        return status;
    }
    hm_ms begun = hm_now_ms();
    hm_enroll_derive_key(request, enrollment.machine);
    if (request->node_key) {
        memcpy(enrollment.machine, request->node_key->bytes, sizeof enrollment.machine);
    }
    enrollment.until = begun + (request->timeout_ms ? request->timeout_ms : TIMEOUT_MS);
    for (size_t i = 0; i < enrollment.count; i++) {
        renew_request(&enrollment, &enrollment.peers[i], begun + i * NEXT_PEER_MS);
    }
    do {
        status = exchange_messages(&enrollment, out, error);
    } while (status == NO_ANSWER_YET && hm_now_ms() < enrollment.until &&
             !(is_refused_everywhere(&enrollment) && hm_now_ms() >= begun + REFUSED_MS));
    if (status == NO_ANSWER_YET) {
        status = explain_error(&enrollment, error);
    }
    for (size_t i = 0; i < enrollment.count; i++) {
        hm_close(enrollment.peers[i].fd);
    }
    hm_wipe(&enrollment, sizeof enrollment);
    return status;
}
