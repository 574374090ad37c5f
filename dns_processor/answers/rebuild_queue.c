#include "dns_processor/answers/rebuild_queue.h"

static uint64_t hash_item(const struct hm_dns_rebuild_item *item)
{
    return hm_hash(2U * item->subject + item->logs_unserved, item->text);
}

static bool is_same(const struct hm_dns_rebuild_item *a, const struct hm_dns_rebuild_item *b)
{
    return a->subject == b->subject && a->logs_unserved == b->logs_unserved &&
           hm_bytes_equal(a->text, b->text);
}

void hm_dns_rebuild_queue_add(struct hm_dns_rebuild_queue *queue,
                              const struct hm_dns_rebuild_item *item)
{
    uint64_t hash = hash_item(item);
    if (HM_INDEX_FIND(&queue->by_text, hash, slot, is_same(&queue->items[slot], item)) !=
        HM_INDEX_END) {
        return;
    }
    queue->items = hm_grow(queue->items, queue->count, sizeof *queue->items);
    queue->items[queue->count] = *item;
    queue->items[queue->count].text = hm_arena_copy(&queue->arena, item->text);
    hm_index_add(&queue->by_text, hash, (uint32_t)queue->count++);
}

bool hm_dns_rebuild_queue_is_empty(const struct hm_dns_rebuild_queue *queue)
{
    return queue->first == queue->count;
}

/* Frees the finished items of a queue that has not been empty for a long time. This adds the
 * pending items again, so it waits until they are few. */
static void drop_finished_items(struct hm_dns_rebuild_queue *queue)
{
    struct hm_dns_rebuild_queue pending = {0};
    for (size_t i = queue->first; i < queue->count; i++) {
        hm_dns_rebuild_queue_add(&pending, &queue->items[i]);
    }
    hm_dns_rebuild_queue_fini(queue);
    *queue = pending;
}

bool hm_dns_rebuild_queue_take(struct hm_dns_rebuild_queue *queue, struct hm_dns_rebuild_item *out)
{
    if (hm_dns_rebuild_queue_is_empty(queue)) {
        hm_dns_rebuild_queue_clear(queue);
        return false;
    }
    if (queue->first > HM_DNS_SLICE && queue->first > queue->count / 8 * 7) {
        drop_finished_items(queue);
    }
    *out = queue->items[queue->first];
    hm_index_remove(&queue->by_text, hash_item(out), (uint32_t)queue->first++);
    return true;
}

void hm_dns_rebuild_queue_clear(struct hm_dns_rebuild_queue *queue)
{
    if (queue->count > HM_DNS_SLICE) { /* free the memory after a full rebuild */
        hm_dns_rebuild_queue_fini(queue);
        return;
    }
    if (queue->by_text.used) {
        hm_index_clear(&queue->by_text);
    }
    hm_arena_clear(&queue->arena);
    queue->first = 0;
    queue->count = 0;
}

void hm_dns_rebuild_queue_fini(struct hm_dns_rebuild_queue *queue)
{
    hm_free(queue->items);
    hm_index_fini(&queue->by_text);
    hm_arena_fini(&queue->arena);
    *queue = (struct hm_dns_rebuild_queue){0};
}
