#include "core/node/queries/listing_queue.h"

#include "core/node/runtime/incoming_requests.h"

#define LISTINGS_QUEUED_MAX 2048u
/* Requests of other nodes are accepted up to this length, which reserves the rest for local
 * clients. */
#define LISTINGS_OF_PEERS_MAX 1024u
#define LISTINGS_OF_PEER_MAX  64u

struct queued_request {
    struct hm_request request; /* without `message` and `sender` */
    struct hm_buf message;     /* encoded */
    hm_listing_handler *handler;
};

/* A zeroed struct is a valid initial state. */
struct hm_listing_queue {
    struct queued_request *items;
    size_t first;
    size_t count;
    size_t turn_work; /* since the last tick */
    uint64_t total_work;
};

static void run_handler(struct hm_node *node, const struct hm_request *request,
                        hm_listing_handler *handler)
{
    size_t work = handler(node, request);
    node->listing_queue->turn_work += work;
    node->listing_queue->total_work += work;
}

static bool has_room(const struct hm_listing_queue *queue, const struct hm_id *requester)
{
    if (hm_id_is_none(requester)) {
        return queue->count < LISTINGS_QUEUED_MAX;
    }
    return queue->count < LISTINGS_OF_PEERS_MAX &&
           HM_SUM(&queue->items[queue->first], queue->count, queued,
                  hm_id_equal(&queued->request.from, requester)) < LISTINGS_OF_PEER_MAX;
}

void hm_listing_queue_add(struct hm_node *node, const struct hm_request *request,
                          hm_listing_handler *handler)
{
    struct hm_listing_queue *queue = node->listing_queue;
    if (queue->count == 0 && queue->turn_work < HM_LISTING_TURN_WORK) {
        run_handler(node, request, handler);
        return;
    }
    if (!has_room(queue, &request->from)) {
        hm_incoming_answer_busy(node, request->token);
        return;
    }
    struct queued_request queued = {.request = *request, .handler = handler};
    hm_message_encode(&queued.message, request->message);
    queued.request.message = NULL;
    queued.request.sender = NULL;
    HM_ENQUEUE(queue->items, queue->first, queue->count) = queued;
}

uint64_t hm_listing_queue_total_work(const struct hm_node *node)
{
    return node->listing_queue->total_work;
}

static void run_queued_request(struct hm_node *node, struct queued_request queued)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    enum hm_status status = hm_message_decode_first(hm_buf_view(&queued.message), &arena, &message);
    HM_ASSERT(status == HM_OK);
    queued.request.message = &message;
    if (hm_incoming_origin(node, queued.request.token)) { /* the client may have disconnected */
        run_handler(node, &queued.request, queued.handler);
    }
    hm_buf_fini(&queued.message);
}

static void tick_queue(struct hm_node *node)
{
    struct hm_listing_queue *queue = node->listing_queue;
    queue->turn_work = 0;
    while (queue->count > 0 && queue->turn_work < HM_LISTING_TURN_WORK) {
        queue->count--;
        run_queued_request(node, queue->items[queue->first++]);
    }
}

static hm_ms queue_deadline(const struct hm_node *node)
{
    return node->listing_queue->count > 0 ? node->now : HM_NEVER;
}

static void free_queue(struct hm_node *node)
{
    struct hm_listing_queue *queue = node->listing_queue;
    for (size_t i = 0; i < queue->count; i++) {
        hm_buf_fini(&queue->items[queue->first + i].message);
    }
    hm_free(queue->items);
}

const struct hm_subsystem hm_subsystem_listing_queue = {
    .size = sizeof(struct hm_listing_queue),
    .tick = tick_queue,
    .deadline = queue_deadline,
    .fini = free_queue,
};
