/* Frees the output buffers that a burst has grown. A host needs large buffers only while it joins,
 * and would otherwise keep them for as long as it runs. */
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/node_struct.h"

constexpr hm_ms RELEASE_EVERY_MS = 10000;
constexpr size_t KEEP_BYTES = 4096; /* enough for probes and single changes */

struct hm_idle_buffers {
    hm_ms release_at;
};

static void release_outbox(struct hm_outbox *outbox)
{
    if (outbox->bytes.capacity > KEEP_BYTES && hm_outbox_is_empty(outbox)) {
        hm_outbox_fini(outbox);
    }
}

/* Needs no timer, because even an idle node receives the response to a probe every second. */
static void release_buffers(struct hm_node *node)
{
    struct hm_io_queue *actions = &node->actions;
    if (node->now < node->idle_buffers->release_at || actions->first < actions->count) {
        return;
    }
    node->idle_buffers->release_at = node->now + RELEASE_EVERY_MS;
    if (actions->bytes.capacity > KEEP_BYTES) {
        hm_io_queue_release(actions);
    }
    HM_EACH(node->feeds, HM_FEED_COUNT, feed) {
        release_outbox(&feed->outbox);
    }
    release_outbox(&node->slice.outbox);
    release_outbox(&node->swim.outbox);
    release_outbox(&node->reconcile.outbox);
    release_outbox(&node->pusher.outbox);
    release_outbox(&node->lite_leases.outbox);
}

const struct hm_subsystem hm_subsystem_idle_buffers = {
    .size = sizeof(struct hm_idle_buffers),
    .pump = release_buffers,
};
