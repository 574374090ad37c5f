/* Requests to this node: tokens, quotas, responses and held requests. */
#include "core/node/runtime/incoming_requests.h"

#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/node_permissions.h"
#include "core/node/runtime/node_struct.h"
#include "core/wire/role_request.h"

#include <stddef.h>
#include <string.h>

/* An unanswered request is dropped after this time. */
#define REQUEST_MS 60000u
/* Lifetime of a join request, which is not answered by token and so expires sooner. */
#define JOIN_MS           1000u
#define OPEN_REQUESTS_MAX 16384u
/* Limit per host address and per host key, so that one host cannot starve the others. Nodes that
 * replicate the records are exempt, because they forward the requests of hosts. */
#define REQUESTS_OF_HOST_MAX 1024u
/* Limit for all hosts and non-members together, which reserves capacity for the control socket
 * and other nodes. */
#define REQUESTS_OF_HOSTS_MAX 12288u
/* Number of counters, indexed by a hash of the address or key. */
#define ADDRESSES 1024u
/* Processing time per second that the requests from one address may use. */
#define SECOND_MS 1000u
#define SHARE_US  500000u
/* Lists and pages are rejected while the I/O queue holds more than this many bytes. */
#define WAITING_BYTES (16u << 20)
/* Limits for large role requests that await a response, per requesting node and in total. The
 * node that handles or forwards such a request retains its body until the response. */
#define LARGE_BYTES            (4u << 10)
#define REQUESTS_BYTES_MAX     (64u << 20)
#define ALL_REQUESTS_BYTES_MAX (256u << 20)

/* A request that is held until its response is available. */
struct held_request {
    struct hm_request request;
    struct hm_message message;
    uint64_t about;
    hm_ms until;
    hm_held_request_handler *answer;
};

struct hm_incoming_requests {
    struct hm_origin *origins;
    size_t count;
    struct hm_index by_token; /* token -> index into `origins` */
    uint64_t last_token;
    uint16_t address_counts[ADDRESSES];
    uint16_t key_counts[ADDRESSES];
    uint32_t took_us[ADDRESSES]; /* processing time in the current second */
    hm_ms second_ends;
    struct held_request *held;
    size_t held_count;
};

struct hm_bytes hm_node_format_text(struct hm_arena *arena, const char *format, ...)
{
    char text[HM_WIRE_TEXT_BYTES_MAX];
    HM_FORMAT(text, format);
    return hm_arena_copy(arena, hm_bytes_of_text(text));
}

/* All messages of class CONTROL have `call` as their first field, so one expression finds it. */
/* clang-format off */
#define FIRST_DATAGRAM(name)
#define FIRST_STREAM(name)
#define FIRST_CONTROL(name) \
    _Static_assert(offsetof(struct hm_##name, call) == 0, #name " does not start with its call");
#define FIRST_REQUEST(name)
#define FIRST_EVENT(name)
#define FIRST_LOCAL(name)
#define HM_STRUCT(...)
#define HM_MESSAGE(number, struct_name, class, ...) FIRST_##class(struct_name)
#include "core/wire/messages.def"
#include "core/wire/undef.h"
/* clang-format on */

uint64_t *hm_incoming_call_of(struct hm_message *message)
{
    switch (message->kind) {
#define CALL_OF(name)   \
    case HM_MSG_##name: \
        return &message->name.call;
        CALL_OF(join)
        CALL_OF(joined)
        CALL_OF(submit)
        CALL_OF(submitted)
        CALL_OF(records_pull)
        CALL_OF(records_page)
        CALL_OF(version_query)
        CALL_OF(announcement_query)
        CALL_OF(version_reply)
        CALL_OF(keepalive)
        CALL_OF(index_reply)
#undef CALL_OF
    default:
        return hm_message_class(message->kind) == HM_CLASS_CONTROL ? &message->answer.call : NULL;
    }
}

uint64_t hm_incoming_new_token(struct hm_node *node)
{
    return ++node->incoming_requests->last_token;
}

/* Returns the counter index for an address. Like the hash of a key, this hash is keyed with a
 * secret. Otherwise a host could choose an address that exhausts the quota of another host. */
static size_t find_index(const struct hm_node *node, const struct hm_addr *addr)
{
    return hm_hash(node->config.secret, (struct hm_bytes){addr->ip, addr->family == 4 ? 4 : 16}) %
           ADDRESSES;
}

void hm_node_charge_time(struct hm_node *node, const struct hm_addr *from, uint64_t us)
{
    struct hm_incoming_requests *requests = node->incoming_requests;
    if (node->now >= requests->second_ends) {
        memset(requests->took_us, 0, sizeof requests->took_us);
        requests->second_ends = node->now + SECOND_MS;
    }
    if (!hm_addr_is_loopback(from)) {
        /* Loopback is exempt, because many nodes can share it on a busy machine. */
        requests->took_us[find_index(node, from)] += (uint32_t)us;
    }
}

uint64_t hm_incoming_open(struct hm_node *node, const struct hm_sender *sender,
                          const struct hm_origin *origin)
{
    struct hm_incoming_requests *requests = node->incoming_requests;
    size_t index = find_index(node, &sender->source);
    uint16_t *of_address = &requests->address_counts[index];

    bool is_counted = !hm_addr_is_none(&sender->source) &&
                      (hm_sender_is_revoked(sender) ||
                       !hm_permissions_replicates_records(node, &origin->peer.id));
    uint16_t *of_key =
        is_counted && !hm_id_is_none(&sender->key)
            ? &requests->key_counts[hm_hash_id(node->config.secret, &sender->key) % ADDRESSES]
            : NULL;
    bool is_at_host_limit =
        *of_address >= REQUESTS_OF_HOST_MAX || (of_key && *of_key >= REQUESTS_OF_HOST_MAX);
    bool exceeds_time_share =
        node->now < requests->second_ends && requests->took_us[index] > SHARE_US;
    bool is_greedy =
        is_at_host_limit || requests->count >= REQUESTS_OF_HOSTS_MAX || exceeds_time_share;
    bool floods =
        node->actions.first < node->actions.count && node->actions.bytes.size > 2 * WAITING_BYTES &&
        !hm_addr_is_none(&sender->source) &&
        (hm_sender_is_revoked(sender) || !hm_permissions_is_control(node, &origin->peer.id));
    if (requests->count >= OPEN_REQUESTS_MAX || (is_counted && is_greedy) || floods) {
        return 0;
    }
    if (is_counted) {
        ++*of_address;
    }
    if (of_key) {
        ++*of_key;
    }
    struct hm_origin *opened = &HM_APPEND(requests->origins, requests->count);
    *opened = *origin;
    opened->address_counter = is_counted ? of_address : NULL;
    opened->key_counter = of_key;
    opened->token = hm_incoming_new_token(node);
    opened->forget_at = node->now + (origin->requested == HM_MSG_join ? JOIN_MS : REQUEST_MS);
    hm_index_add(&requests->by_token, opened->token, (uint32_t)requests->count - 1);
    return opened->token;
}

const struct hm_origin *hm_incoming_origin(const struct hm_node *node, uint64_t token)
{
    const struct hm_incoming_requests *requests = node->incoming_requests;
    uint32_t at =
        HM_INDEX_FIND(&requests->by_token, token, slot, requests->origins[slot].token == token);
    return at == HM_INDEX_END ? NULL : &requests->origins[at];
}

bool hm_incoming_charge_body(struct hm_node *node, const struct hm_request *request)
{
    struct hm_incoming_requests *requests = node->incoming_requests;
    struct hm_role_call parameters;
    if (!hm_role_request_unwrap(request->message, &parameters) ||
        parameters.body.size <= LARGE_BYTES) {
        return true;
    }
    size_t of_one = 0, of_all = 0;
    bool is_own = hm_id_is_none(&request->from) || hm_id_equal(&request->from, &node->id);
    HM_EACH(requests->origins, requests->count, origin) {
        const struct hm_id *requester =
            hm_id_is_none(&origin->requester) ? &origin->peer.id : &origin->requester;
        if (origin->token == request->token) {
            origin->body_bytes = parameters.body.size;
        }
        if (hm_id_equal(requester, &request->from)) {
            of_one += origin->body_bytes;
        }
        of_all += origin->body_bytes;
    }
    /* Reserve capacity for this node's local clients. */
    if (is_own ? of_all <= ALL_REQUESTS_BYTES_MAX
               : of_one <= REQUESTS_BYTES_MAX &&
                     of_all <= ALL_REQUESTS_BYTES_MAX - REQUESTS_BYTES_MAX) {
        return true;
    }
    hm_incoming_answer_busy(node, request->token);
    return false;
}

bool hm_incoming_is_congested(const struct hm_node *node, uint64_t token)
{
    const struct hm_origin *origin = hm_incoming_origin(node, token);
    return origin && !origin->local && node->actions.first < node->actions.count &&
           node->actions.bytes.size > WAITING_BYTES;
}

static void forget_origin(struct hm_incoming_requests *requests, size_t at)
{
    struct hm_origin *origin = &requests->origins[at];
    uint32_t last = (uint32_t)--requests->count;
    if (origin->address_counter) {
        --*origin->address_counter;
    }
    if (origin->key_counter) {
        --*origin->key_counter;
    }
    hm_index_remove(&requests->by_token, origin->token, (uint32_t)at);
    *origin = requests->origins[last];
    hm_index_move(&requests->by_token, origin->token, last, (uint32_t)at);
}

void hm_incoming_close(struct hm_node *node, uint64_t token)
{
    const struct hm_origin *found = hm_incoming_origin(node, token);
    if (found) {
        forget_origin(node->incoming_requests, (size_t)(found - node->incoming_requests->origins));
    }
}

static void expire_requests(struct hm_node *node)
{
    struct hm_incoming_requests *requests = node->incoming_requests;
    for (size_t i = requests->count; i > 0; i--) {
        if (node->now >= requests->origins[i - 1].forget_at) {
            forget_origin(requests, i - 1);
        }
    }
}

void hm_incoming_answer_busy(struct hm_node *node, uint64_t token)
{
    hm_incoming_answer_status(node, token, HM_BUSY,
                              "node %s is handling too many requests: try again",
                              node->config.name.text);
}

void hm_incoming_answer(struct hm_node *node, uint64_t token, struct hm_message *message)
{
    const struct hm_origin *found = hm_incoming_origin(node, token);
    uint64_t *call = hm_incoming_call_of(message);
    HM_ASSERT(call != NULL);
    if (!found) {
        return;
    }
    bool is_page =
        message->kind != HM_MSG_answer && hm_message_class(message->kind) == HM_CLASS_CONTROL;
    if (is_page && hm_incoming_is_congested(node, token)) {
        hm_incoming_answer_busy(node, token);
        return;
    }
    struct hm_origin origin = *found;
    hm_incoming_close(node, token);
    *call = origin.call;
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, message);
    struct hm_message refusal =
        HM_MSG(answer, .call = origin.call, .status = HM_TOO_LARGE,
               .reason = hm_bytes_of_text(
                   "the response exceeds 16 MiB: narrow the request, for example to one service"));
    if (bytes.size > HM_WIRE_MESSAGE_BYTES_MAX) {
        message = &refusal;
        hm_buf_clear(&bytes);
        hm_message_encode(&bytes, message);
    }
    if (!origin.local && !(origin.wraps_response && message->kind != HM_MSG_answer)) {
        hm_io_queue_send_bytes(node, &origin.peer, hm_buf_view(&bytes));
        return;
    }
    if (origin.wraps_response) {
        struct hm_message outer = HM_MSG(answer, .call = origin.call, .data = hm_buf_view(&bytes));
        hm_io_queue_send(node, &origin.peer, &outer);
        return;
    }
    hm_io_queue_add(node, &(struct hm_io_action){.kind = HM_IO_ACTION_REPLY,
                                                 .number = origin.connection,
                                                 .bytes = hm_buf_view(&bytes)});
}

void hm_incoming_answer_status(struct hm_node *node, uint64_t token, enum hm_status status,
                               const char *format, ...)
{
    char reason[512];
    HM_FORMAT(reason, format);
    hm_incoming_answer(
        node, token,
        &HM_MSG(answer, .status = (uint16_t)status, .reason = hm_bytes_of_text(reason)));
}

bool hm_incoming_may_command(struct hm_node *node, uint64_t token, const struct hm_id *from,
                             const char *role)
{
    HM_LOCAL(hm_buf, why);
    const struct hm_origin *origin = hm_incoming_origin(node, token);
    if (!hm_permissions_command(node, from, role, &why)) {
        hm_incoming_answer_status(node, token, node->view->cluster ? HM_DENIED : HM_NOT_LEADER,
                                  "%s", hm_buf_text(&why));
        return false;
    }
    if (origin && origin->is_unverified) {
        hm_incoming_answer_status(node, token, HM_NOT_READY,
                                  "node %s does not accept commands from other nodes until it has "
                                  "loaded the members and records from a control node",
                                  node->config.name.text);
        return false;
    }
    return origin != NULL;
}

void hm_incoming_forget_requester(struct hm_node *node, uint64_t connection)
{
    struct hm_incoming_requests *requests = node->incoming_requests;
    for (size_t i = requests->count; i > 0; i--) {
        if (requests->origins[i - 1].local && requests->origins[i - 1].connection == connection) {
            forget_origin(requests, i - 1);
        }
    }
}

void hm_incoming_hold(struct hm_node *node, const struct hm_request *request, uint64_t about,
                      uint32_t wait_ms, hm_held_request_handler *answer)
{
    struct hm_incoming_requests *requests = node->incoming_requests;
    if (!answer(node, request, about, wait_ms == 0)) {
        HM_APPEND(requests->held, requests->held_count) =
            (struct held_request){*request, *request->message, about, node->now + wait_ms, answer};
        requests->held[requests->held_count - 1].request.sender = NULL;
    }
}

static void answer_held(struct hm_node *node)
{
    struct hm_incoming_requests *requests = node->incoming_requests;
    for (size_t i = requests->held_count; i > 0; i--) {
        struct held_request *held = &requests->held[i - 1];
        held->request.message = &held->message;
        if (!hm_incoming_origin(node, held->request.token) ||
            held->answer(node, &held->request, held->about, node->now >= held->until)) {
            *held = requests->held[--requests->held_count];
        }
    }
}

static hm_ms held_deadline(const struct hm_node *node)
{
    return HM_MIN_OF(node->incoming_requests->held, node->incoming_requests->held_count, one,
                     one->until);
}

static void free_requests(struct hm_node *node)
{
    hm_free(node->incoming_requests->held);
    hm_free(node->incoming_requests->origins);
    hm_index_fini(&node->incoming_requests->by_token);
}

const struct hm_subsystem hm_subsystem_incoming_requests = {
    .size = sizeof(struct hm_incoming_requests),
    .tick = expire_requests,
    .deadline = held_deadline,
    .pump = answer_held,
    .fini = free_requests,
};
