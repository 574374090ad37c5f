#include "core/node/consumer/state_cache.h"

#include "core/base/hash.h"
#include "core/node/catalog/catalog.h"
#include "core/node/consumer/initial_sync.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/phase.h"

#include <stdio.h>
#include <string.h>

/* Older caches are not served, because the addresses may belong to other machines by now. Three
 * days cover a weekend, and are also the limit that RFC 8767 (section 5) suggests for stale
 * answers. */
#define AGE_MAX_MS (UINT64_C(3) * 24 * 3600 * 1000)

/* Each file is always written completely. To limit disk wear in a busy cluster, a large file is
 * written less often, so that its average rate stays below this value (56 MiB per hour). */
#define BYTES_PER_S   16384u
#define WAIT_LEAST_MS 2000u
/* A snapshot up to this size can be written as often as events, so it needs no file of events. */
#define SMALL_BYTES (BYTES_PER_S * WAIT_LEAST_MS / 1000)
/* The events since a snapshot can have this fraction of the snapshot's size. */
#define EVENTS_DIVISOR 4u
/* Interval for rewriting an unchanged cache, to refresh its timestamp. */
#define RENEW_MS (UINT64_C(12) * 3600 * 1000)

#define REMOVE_AGAIN_MS 5000u /* delay before a failed removal of the file is retried */

struct hm_state_cache {
    /* A role of this node uses the cache. Always false on a control node, which has a log
     * instead. */
    bool is_wanted;
    bool is_dropped; /* the roles have stopped serving, and the file's removal was requested */
    /* Static text: why the file was ignored at startup. NULL once the node has a state. */
    const char *ignored_reason;
    struct hm_feed_position last; /* position of the last copy in feed `state` */
    uint64_t members;             /* position of the last copy in feed `members` */
    hm_ms write_at;               /* earliest time to write the next snapshot */
    hm_ms renew_at;               /* when to rewrite the file even without a change */
    /* The events since the last snapshot, as messages feed_event. */
    struct hm_buf events;
    size_t events_bytes_max; /* 0: the next write must be a snapshot, and `events` is empty */
    hm_ms events_write_at;   /* earliest time to write the events */
    uint32_t snapshot_crc;   /* identifies the last snapshot */
    bool has_events_file;    /* the file of events may exist */
};

/* ---- writing ---- */

static uint64_t wall_ms(const struct hm_node *node)
{
    return node->now + node->wall_offset;
}

/* Returns true if the node has the complete, verified and current cluster state. */
static bool is_current(const struct hm_node *node)
{
    if (!node->state_cache->is_wanted || node->phase != HM_PHASE_MEMBER || node->stale) {
        return false;
    }
    return hm_initial_sync_is_done(node) && !hm_initial_sync_is_running(node) &&
           !hm_initial_sync_is_unverified(node);
}

/* Returns true if the state has changed since the last write, or if that write failed. */
static bool has_changed(const struct hm_node *node)
{
    const struct hm_state_cache *cache = node->state_cache;
    return hm_data_copy_has_failed(node) || cache->last.epoch != node->view->state_epoch ||
           cache->last.position != node->view->state_position ||
           cache->members != node->view->members_position;
}

/* Returns the CRC-32C at the end of a file, which must have at least 4 bytes. */
static uint32_t stored_crc(struct hm_bytes content)
{
    struct hm_reader in = hm_reader_of((struct hm_bytes){content.data + content.size - 4, 4});
    return hm_get_u32(&in);
}

/* Starts to write a file, which takes `content`, and sets `next_at` to the earliest time for the
 * next write of that file. Returns false if an earlier write is still in progress. */
static bool save_file(struct hm_node *node, const char *file, struct hm_buf *content,
                      hm_ms *next_at)
{
    struct hm_state_cache *cache = node->state_cache;
    hm_ms wait = content->size * 1000 / BYTES_PER_S;
    *next_at = node->now + hm_max(wait, WAIT_LEAST_MS);
    if (!hm_data_save_copy(node, file, content)) {
        return false;
    }
    cache->last = (struct hm_feed_position){node->view->state_epoch, node->view->state_position};
    cache->members = node->view->members_position;
    return true;
}

static void write_copy(struct hm_node *node)
{
    struct hm_state_cache *cache = node->state_cache;
    HM_LOCAL(hm_arena, arena);
    struct hm_buf content = {0};
    struct hm_message message = HM_MSG(state_snapshot);
    hm_view_describe(node->view, &arena, &message.state_snapshot);
    message.state_snapshot.time_ms = wall_ms(node);
    hm_data_put_checked(&content, &message);
    size_t size = content.size;
    uint32_t crc = stored_crc(hm_buf_view(&content));
    if (save_file(node, HM_NODE_STATE_FILE, &content, &cache->write_at)) {
        hm_buf_fini(&cache->events);
        cache->events_bytes_max = size > SMALL_BYTES ? size / EVENTS_DIVISOR : 0;
        cache->events_write_at = node->now + WAIT_LEAST_MS;
        cache->snapshot_crc = crc;
        cache->renew_at = node->now + RENEW_MS;
    }
}

static void write_events(struct hm_node *node)
{
    struct hm_state_cache *cache = node->state_cache;
    struct hm_buf content = {0};
    hm_put_u32(&content, cache->snapshot_crc);
    hm_put_u64(&content, wall_ms(node));
    hm_buf_append(&content, cache->events.data, cache->events.size);
    hm_put_u32(&content, hm_crc32c(0, hm_buf_view(&content)));
    cache->has_events_file |=
        save_file(node, HM_NODE_STATE_EVENTS_FILE, &content, &cache->events_write_at);
}

/* Returns true if writing the events is enough to bring the cache up to date. */
static bool may_write_events(const struct hm_node *node)
{
    const struct hm_state_cache *cache = node->state_cache;
    return cache->events_bytes_max && node->now < cache->renew_at && !hm_data_copy_has_failed(node);
}

void hm_state_cache_note_reload(struct hm_node *node)
{
    hm_buf_fini(&node->state_cache->events);
    node->state_cache->events_bytes_max = 0;
}

void hm_state_cache_note_event(struct hm_node *node, const struct hm_event *event)
{
    struct hm_state_cache *cache = node->state_cache;
    if (cache->events_bytes_max) {
        hm_message_encode(&cache->events, &HM_MSG(feed_event, .event = *event));
    }
    if (cache->events.size > cache->events_bytes_max) {
        hm_state_cache_note_reload(node);
    }
}

void hm_state_cache_write(struct hm_node *node)
{
    if (is_current(node) && (has_changed(node) || !hm_swim_is_partitioned(&node->swim))) {
        write_copy(node);
    }
}

static hm_ms copy_deadline(const struct hm_node *node)
{
    const struct hm_state_cache *cache = node->state_cache;
    if (!is_current(node)) {
        return HM_NEVER;
    }
    if (!has_changed(node)) {
        return cache->renew_at;
    }
    return may_write_events(node) ? cache->events_write_at : cache->write_at;
}

static void tick_copy(struct hm_node *node)
{
    struct hm_state_cache *cache = node->state_cache;
    if (node->now < copy_deadline(node)) {
        return;
    }
    if (may_write_events(node)) {
        write_events(node);
    } else if (has_changed(node) || !hm_swim_is_partitioned(&node->swim)) {
        write_copy(node);
    } else { /* this node may be isolated, so its state may be outdated */
        cache->renew_at = node->now + WAIT_LEAST_MS;
    }
}

/* ---- startup ---- */

/* Returns the content of a file without its CRC-32C. The result is empty if the file is corrupt. */
static struct hm_bytes verified_body(struct hm_bytes content)
{
    struct hm_bytes body = {content.data, content.size > 4 ? content.size - 4 : 0};
    return body.size && stored_crc(content) == hm_crc32c(0, body) ? body : (struct hm_bytes){0};
}

/* Applies the file of events to the loaded snapshot. The snapshot alone is a valid cache, so a file
 * that is corrupt or belongs to another snapshot is ignored. */
static void load_events(struct hm_node *node, struct hm_bytes content, uint32_t snapshot_crc)
{
    struct hm_reader in = hm_reader_of(verified_body(content));
    uint32_t crc = hm_get_u32(&in);
    uint64_t time_ms = hm_get_u64(&in);
    if (in.bad || crc != snapshot_crc) {
        return;
    }
    while (hm_reader_left(&in)) {
        HM_LOCAL(hm_arena, arena);
        struct hm_message message;
        if (hm_message_decode(&in, &arena, &message) != HM_OK ||
            message.kind != HM_MSG_feed_event ||
            hm_view_apply_event(&node->own_view, &message.feed_event.event) != HM_OK) {
            return;
        }
    }
    node->state_as_of_ms = hm_max(node->state_as_of_ms, time_ms);
}

/* Loads the cached state. Returns NULL on success, or the reason why the file was ignored. */
static const char *load_copy(struct hm_node *node, struct hm_bytes content)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    const struct hm_state_snapshot *snapshot = &message.state_snapshot;
    const char *why = NULL;
    struct hm_bytes body = verified_body(content);
    if (body.size == 0) {
        why = "the file is corrupt";
    } else if (hm_message_decode_only(body, HM_MSG_state_snapshot, &arena, &message) != HM_OK) {
        why = "the file was written by a different release";
    } else if (node->cluster == 0 || snapshot->cluster != node->cluster) {
        why = "the file belongs to a different cluster";
    } else if (wall_ms(node) > snapshot->time_ms + AGE_MAX_MS) {
        why = "the file is older than three days";
    } else {
        hm_view_restore(&node->own_view, snapshot);
        node->state_as_of_ms = snapshot->time_ms;
        node->provenance.records = node->provenance.services = HM_STATE_FROM_DISK;
    }
    return why;
}

static bool is_wanted(const struct hm_node *node)
{
    return node->is_consumer && !node->is_control && node->config.durable &&
           HM_FIND(node->config.modules, node->config.module_count, module,
                   (*module)->feeds & HM_FEEDS_CACHED);
}

void hm_state_cache_load(struct hm_node *node, const struct hm_disk_file *files, size_t count)
{
    struct hm_state_cache *cache = node->state_cache;
    const struct hm_disk_file *snapshot =
        HM_FIND(files, count, file, strcmp(file->name, HM_NODE_STATE_FILE) == 0);
    const struct hm_disk_file *events =
        HM_FIND(files, count, file, strcmp(file->name, HM_NODE_STATE_EVENTS_FILE) == 0);
    cache->is_wanted = is_wanted(node);
    cache->has_events_file = events != NULL;
    hm_node_set_busy(node, HM_ROW_state_cache, cache->is_wanted);
    if (!cache->is_wanted || !snapshot) {
        return;
    }
    cache->ignored_reason = load_copy(node, snapshot->content);
    if (cache->ignored_reason) {
        hm_io_queue_log(node, HM_LOG_WARN, "cached state ignored",
                        "reason=\"%s\" next=\"waiting for the cluster\"", cache->ignored_reason);
    } else if (events) {
        load_events(node, events->content, stored_crc(snapshot->content));
    }
}

static void notify_roles(struct hm_node *node, enum hm_change_kind kind)
{
    HM_EACH(node->modules, node->config.module_count, ctx) {
        if (ctx->module->feeds & HM_FEEDS_CACHED && ctx->module->change) {
            ctx->module->change(ctx, &(struct hm_change_note){.kind = kind});
        }
    }
}

void hm_state_cache_report(struct hm_node *node)
{
    if (node->state_as_of_ms == 0) {
        return;
    }
    hm_io_queue_log(node, HM_LOG_INFO, "serving cached state", "as_of=%s records=%zu",
                    HM_TIME_TEXT(node->state_as_of_ms), node->view->records.count);
    notify_roles(node, HM_CHANGE_ALL);
}

bool hm_state_cache_text(const struct hm_node *node, struct hm_bytes why, char *text, size_t size)
{
    uint64_t as_of_ms = node->state_as_of_ms;
    const char *ignored_reason = node->state_cache->ignored_reason;
    if (as_of_ms) {
        snprintf(text, size,
                 "stale, as of %s: serving cached state from disk until this node reaches its "
                 "cluster%s%.*s",
                 HM_TIME_TEXT(as_of_ms), why.size ? ": " : "", HM_TEXT(why));
    } else if (ignored_reason && node->phase == HM_PHASE_JOINING) {
        snprintf(text, size,
                 "%s: joining; nothing is served until this node reaches its cluster, because the "
                 "cached state was ignored (%s)%s%.*s",
                 node->config.name.text, ignored_reason, why.size ? "; not admitted yet: " : "",
                 HM_TEXT(why));
        return true;
    }
    return as_of_ms != 0;
}

void hm_state_cache_end(struct hm_node *node)
{
    node->state_cache->ignored_reason = NULL;
    if (node->state_cache->is_dropped) {
        node->state_cache->is_dropped = false;
        node->state_cache->renew_at = node->now;
    }
    if (node->state_as_of_ms) {
        node->state_as_of_ms = 0;
        hm_catalog_drop(node->catalog, false);
    }
}

void hm_state_cache_drop(struct hm_node *node)
{
    const struct hm_member *own = hm_members_find(&node->view->members, &node->id);
    bool serves = hm_initial_sync_is_done(node) || node->state_as_of_ms;
    bool is_member_without_feeds = node->phase == HM_PHASE_MEMBER && own && !own->feeds;
    if (!is_member_without_feeds || !serves || hm_data_copy_is_in_flight(node)) {
        return;
    }
    struct hm_state_cache *cache = node->state_cache;
    if (!cache->is_dropped) {
        notify_roles(node, HM_CHANGE_INVALIDATED);
        hm_state_cache_note_reload(node);
    }
    if (cache->has_events_file) {
        cache->has_events_file = false;
        hm_data_drop_file(node, HM_NODE_STATE_EVENTS_FILE);
    }
    if (!cache->is_dropped || (hm_data_copy_has_failed(node) && node->now >= cache->write_at)) {
        cache->is_dropped = true;
        cache->write_at = node->now + REMOVE_AGAIN_MS;
        (void)hm_data_save_copy(node, HM_NODE_STATE_FILE, &(struct hm_buf){0});
    } else if (!hm_data_copy_has_failed(node)) {
        /* Otherwise the restart would load the file again. */
        hm_io_queue_log(node, HM_LOG_WARN, "access to records withdrawn",
                        "next=\"restarting without the records\"");
        hm_phase_end(node, HM_PHASE_STOPPING, HM_CONFLICT, node->now, "discarding records");
    }
}

bool hm_state_cache_is_dropped(const struct hm_node *node)
{
    return node->state_cache->is_dropped;
}

static void free_cache(struct hm_node *node)
{
    hm_buf_fini(&node->state_cache->events);
}

const struct hm_subsystem hm_subsystem_state_cache = {
    .size = sizeof(struct hm_state_cache),
    .phases = HM_IN(MEMBER),
    .tick = tick_copy,
    .deadline = copy_deadline,
    .fini = free_cache,
};
