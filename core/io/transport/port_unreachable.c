/* Verifies ICMP "port unreachable" errors before a node is reported as down.
 *
 * Anyone can forge such an error, so it is accepted only if it quotes the start of a frame that
 * this process recently sent to that address, which an off-path attacker cannot guess. A firewall
 * may reject only datagrams, so a TCP connection must be refused too. Hosts rate-limit these errors
 * (icmp_ratelimit: one per second after the first six), so each triggers several TCP attempts. */
#include "core/base/hash.h"
#include "core/base/memory.h"
#include "core/io/transport/transport_internal.h"

#include <errno.h>

#define RECENT_SEND_MS 10000u
#define TRIES          3u
#define TRY_GAP_MS     40u /* slightly more than the interval at which SWIM repeats refused pings */
#define ANSWER_MS      1000u /* timeout of a TCP attempt */
#define CHECKS_MAX     256u

/* An address with a verified ICMP error, and the TCP attempts to it. */
struct hm_refusal_check {
    struct hm_transport *transport;
    struct hm_addr addr;
    int fd; /* socket of the current attempt; -1: waiting for the next attempt */
    struct hm_watch *watch;
    hm_ms due; /* time of the next attempt, or timeout of this one */
    uint32_t tries;
};

/* ---- ring of sent frames ---- */

static uint64_t print_of(const struct hm_addr *to, struct hm_bytes frame)
{
    frame.size = hm_min(frame.size, HM_REFUSAL_QUOTE_BYTES);
    return hm_hash(hm_hash_addr(to), frame);
}

void hm_port_unreachable_note_sent(struct hm_transport *transport, const struct hm_addr *to,
                                   struct hm_bytes frame)
{
    transport->sent[transport->sent_next++ % HM_REFUSAL_FRAMES] =
        (struct hm_sent_frame){print_of(to, frame), hm_transport_now(transport)};
}

static bool was_sent_recently(const struct hm_transport *transport, const struct hm_addr *to,
                              struct hm_bytes quoted)
{
    uint64_t print = print_of(to, quoted);
    hm_ms now = hm_transport_now(transport);
    return quoted.size > 0 &&
           HM_FIND(transport->sent, HM_REFUSAL_FRAMES, frame,
                   frame->fingerprint == print && now <= frame->at + RECENT_SEND_MS);
}

/* ---- TCP attempts ---- */

static void close_check(struct hm_refusal_check *check)
{
    hm_watch_close(check->watch);
    check->watch = NULL;
    hm_close(check->fd);
    check->fd = -1;
}

static void end_check(struct hm_refusal_check *check)
{
    struct hm_transport *transport = check->transport;
    size_t at = 0;
    while (transport->checks[at] != check) {
        at++;
    }
    close_check(check);
    hm_free(check);
    transport->checks[at] = transport->checks[--transport->check_count];
    transport->timing_changed = true;
}

/* Ends an attempt. `error` is the connection's error, or 0 if the connection was accepted. */
static void end_attempt(struct hm_refusal_check *check, int error)
{
    struct hm_transport *transport = check->transport;
    struct hm_addr addr = check->addr;
    close_check(check);
    if (error == ECONNREFUSED && ++check->tries < TRIES) {
        check->due = hm_transport_now(transport) + TRY_GAP_MS;
        transport->timing_changed = true;
    } else {
        end_check(check);
    }
    if (error == ECONNREFUSED) {
        transport->counters.refused++;
        transport->events.refused(transport->events.context, &addr);
    }
}

static void on_ready(void *user, int)
{
    struct hm_refusal_check *check = user;
    int error = 0;
    socklen_t size = sizeof error;
    (void)getsockopt(check->fd, SOL_SOCKET, SO_ERROR, &error, &size);
    end_attempt(check, error);
}

static void connect_check(struct hm_refusal_check *check)
{
    struct hm_transport *transport = check->transport;
    check->due = hm_transport_now(transport) + ANSWER_MS;
    transport->timing_changed = true;
    int error = hm_out_connect(transport, &check->addr, &check->fd);
    if (error != EINPROGRESS) {
        end_attempt(check, error);
        return;
    }
    check->watch = hm_watch_open(transport->loop, check->fd, HM_WATCH_WRITE, on_ready, check);
    HM_ASSERT(check->watch != NULL);
}

void hm_port_unreachable_handle_icmp(struct hm_transport *transport, const struct hm_addr *about,
                                     struct hm_bytes quoted)
{
    if (!was_sent_recently(transport, about, quoted)) {
        transport->counters.unmatched_icmp_errors++;
        return;
    }
    for (size_t i = 0; i < transport->check_count; i++) {
        struct hm_refusal_check *check = transport->checks[i];
        if (hm_addr_equal(&check->addr, about)) {
            if (check->fd < 0) {
                connect_check(check);
            }
            return;
        }
    }
    if (transport->check_count == CHECKS_MAX) {
        return; /* table full: the next datagram will be refused as well */
    }
    struct hm_refusal_check *check = hm_alloc(1, sizeof *check);
    *check = (struct hm_refusal_check){.transport = transport, .addr = *about, .fd = -1};
    HM_APPEND(transport->checks, transport->check_count) = check;
    connect_check(check);
}

/* ---- timeouts ---- */

hm_ms hm_port_unreachable_deadline(const struct hm_transport *transport)
{
    return HM_MIN_OF(transport->checks, transport->check_count, one, (*one)->due);
}

void hm_port_unreachable_tick(struct hm_transport *transport)
{
    hm_ms now = hm_transport_now(transport);
    for (size_t i = transport->check_count; i-- > 0;) {
        struct hm_refusal_check *check = transport->checks[i];
        if (now < check->due) {
            continue;
        }
        if (check->fd >= 0) {
            end_check(check);
        } else {
            connect_check(check);
        }
    }
}

void hm_port_unreachable_fini(struct hm_transport *transport)
{
    while (transport->check_count > 0) {
        end_check(transport->checks[0]);
    }
    hm_free(transport->checks);
}
