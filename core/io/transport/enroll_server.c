/* The enrollment server, which answers requests for the cluster key. A request without a token
 * of this cluster costs two hashes and gets no response. Signature checks are rate-limited:
 * globally for requests that the cluster would accept, and per source for all others. Responses
 * are cached, so a retried or replayed request gets the same bytes again. */
#include "core/base/memory.h"
#include "core/io/transport/transport_internal.h"

#include <hivemind/base.h>

#include <sodium.h>
#include <string.h>

#define SLOTS_MAX    64
#define RETENTION_MS 30000u
/* Rate and burst of signature checks: for acceptable requests, and per source for all others. */
#define CHECK_RATE   50u
#define CHECK_BURST  100u
#define SOURCE_RATE  10u
#define SOURCE_BURST 20u
#define TRIES        4

static struct hm_enroll_slot *find_enroll_slot(struct hm_enrollment *enrollment,
                                               const struct hm_enroll_request *request)
{
    return HM_FIND(enrollment->enroll_slots, enrollment->count, slot,
                   memcmp(&slot->question, request, sizeof *request) == 0);
}

/* Returns a free entry, or reuses the oldest answered or expired entry. Returns NULL if all
 * requests are still in progress. */
static struct hm_enroll_slot *allocate_entry(struct hm_enrollment *enrollment, hm_ms now)
{
    struct hm_enroll_slot *oldest = NULL;
    if (enrollment->enroll_slots == NULL) {
        enrollment->enroll_slots = hm_alloc(SLOTS_MAX, sizeof *enrollment->enroll_slots);
    }
    if (enrollment->count < SLOTS_MAX) {
        return &enrollment->enroll_slots[enrollment->count++];
    }
    HM_EACH(enrollment->enroll_slots, enrollment->count, slot) {
        bool over = slot->answer.size > 0 || now >= slot->requested_at + RETENTION_MS;
        if (over && (!oldest || slot->requested_at < oldest->requested_at)) {
            oldest = slot;
        }
    }
    if (oldest) {
        hm_buf_fini(&oldest->answer);
    }
    return oldest;
}

static bool consume_credit(struct hm_enroll_credits *credits, hm_ms now, unsigned a_second,
                           unsigned at_once)
{
    uint64_t more = (now - credits->since) * a_second / 1000;
    if (more > 0) {
        credits->left = (unsigned)hm_min(credits->left + more, (uint64_t)at_once);
        credits->since = now;
    }
    if (credits->left == 0) {
        return false;
    }
    credits->left--;
    return true;
}

/* Rate-limits the expensive signature checks, so that a flood uses a bounded share of the CPU.
 * An attacker with an old token cannot exhaust the budget of legitimate requests on a control
 * node, which has the tokens; on other nodes, the attacker exhausts only the budget of one
 * source. */
static bool may_check(struct hm_transport *transport, const struct hm_message *request, hm_ms now)
{
    struct hm_enrollment *enrollment = &transport->enrollment;
    const struct hm_transport_events *events = &transport->events;
    const struct hm_addr *from = &request->request_enroll.addr;
    if (events->expects_enrollment && events->expects_enrollment(events->context, request)) {
        return consume_credit(&enrollment->expected, now, CHECK_RATE, CHECK_BURST);
    }
    /* An IPv6 sender typically controls a whole /64. */
    struct hm_bytes network = {from->ip, from->family == 6 ? 8 : 4};
    size_t source = hm_hash(enrollment->seed, network) % HM_ENROLL_SOURCES;
    return consume_credit(&enrollment->source_credits[source], now, SOURCE_RATE, SOURCE_BURST);
}

static void send_answer(struct hm_transport *transport, const struct hm_enroll_slot *slot)
{
    struct sockaddr_storage to;
    socklen_t size = hm_socket_address(&slot->from, transport->family, &to);
    ssize_t sent = -1;
    for (int tries = 0; size > 0 && sent < 0 && tries < TRIES; tries++) {
        /* A failure may be a pending ICMP error of an earlier datagram: try again. */
        sent = sendto(transport->sockets.udp, slot->answer.data, slot->answer.size, MSG_DONTWAIT,
                      (struct sockaddr *)&to, size);
    }
    if (sent < 0) {
        transport->counters.dropped++;
    } else {
        transport->counters.frames_out++;
        transport->counters.bytes_out += slot->answer.size;
    }
}

/* Returns true if both the token and the machine's node key signed the request. */
static bool is_signed(struct hm_bytes frame, const struct hm_message *request)
{
    return hm_enroll_is_signed(frame, request->request_enroll.public_key) &&
           hm_enroll_is_from_key(frame, request->request_enroll.key);
}

static void handle_request(struct hm_transport *transport, const struct hm_addr *from,
                           struct hm_bytes frame)
{
    struct hm_enrollment *enrollment = &transport->enrollment;
    struct hm_enroll_request query;
    struct hm_bytes body;
    HM_LOCAL(hm_arena, arena);
    const struct hm_message token_request = HM_MSG(request_shown_token, frame, *from);
    struct hm_message request = token_request;
    hm_ms now = hm_transport_now(transport);
    enum hm_status status = hm_enroll_read(enrollment->key_hash, frame, &query, &body);
    if (status != HM_OK || transport->events.enroll == NULL) {
        if (status == HM_UNSEALED) {
            transport->counters.unsealed++;
        } else {
            transport->counters.malformed++;
        }
        return;
    }
    struct hm_enroll_slot *slot = find_enroll_slot(enrollment, &query);
    if (slot) {
        slot->from = *from;
        if (slot->answer.size > 0) {
            send_answer(transport, slot);
        }
        return;
    }
    if (!hm_enroll_unwrap(&request, &arena)) {
        transport->counters.unsealed++;
    } else if (!may_check(transport, &request, now)) {
        transport->counters.dropped++;
    } else if (!is_signed(frame, &request)) {
        transport->counters.unsealed++;
    } else if ((slot = allocate_entry(enrollment, now)) != NULL) {
        *slot = (struct hm_enroll_slot){.number = ++enrollment->last_number,
                                        .question = query,
                                        .from = *from,
                                        .requested_at = now};
        transport->counters.frames_in++;
        transport->events.enroll(transport->events.context, slot->number, &token_request);
    }
}

void hm_enrollment_handle_frame(struct hm_transport *transport, const struct hm_addr *from,
                                struct hm_bytes datagram)
{
    uint8_t frame[HM_ENROLL_FRAME_BYTES];
    if (datagram.size != sizeof frame) {
        transport->counters.malformed++;
        return;
    }
    memcpy(frame, datagram.data, sizeof frame);
    hm_enroll_crypt_request(transport->enrollment.key_hash, frame);
    handle_request(transport, from, (struct hm_bytes){frame, sizeof frame});
}

void hm_transport_answer_enrollment(struct hm_transport *transport, uint64_t number, bool with_key,
                                    struct hm_bytes message)
{
    struct hm_enrollment *enrollment = &transport->enrollment;
    uint8_t secret[HM_ENROLL_SECRET_BYTES];
    HM_EACH(enrollment->enroll_slots, enrollment->count, slot) {
        if (slot->number != number || slot->answer.size > 0 || message.size > HM_ENROLL_REPLY_MAX) {
            continue;
        }
        randombytes_buf(secret, sizeof secret);
        if (hm_enroll_reply(&transport->key, with_key, &slot->question, secret, message,
                            &slot->answer) == HM_OK) {
            send_answer(transport, slot);
        }
        hm_wipe(secret, sizeof secret);
    }
}

void hm_enrollment_fini(struct hm_enrollment *enrollment)
{
    HM_FREE_ALL(enrollment->enroll_slots, enrollment->count, slot, hm_buf_fini(&slot->answer));
}
