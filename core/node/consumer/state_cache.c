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

/* The file is always written completely. To limit disk wear in a busy cluster, a large file is
 * written less often, so that the average rate stays below this value (56 MiB per hour). */
#define BYTES_PER_S   16384u
#define WAIT_LEAST_MS 2000u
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
    hm_ms write_at;               /* earliest time to write the next change */
    hm_ms renew_at;               /* when to rewrite the file even without a change */
};

/* ---- writing ---- */

static uint64_t wall_ms(const struct hm_node *node)
{
    return node->now + node->wall_offset;
}

/* Returns true if the node has the complete, verified and current cluster state. */
static bool is_current(const struct hm_node *node)
{
    return node->state_cache->is_wanted && node->phase == HM_PHASE_MEMBER &&
           hm_initial_sync_is_done(node) && !hm_initial_sync_is_running(node) && !node->stale &&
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

static void write_copy(struct hm_node *node)
{
    struct hm_state_cache *cache = node->state_cache;
    HM_LOCAL(hm_arena, arena);
    struct hm_buf content = {0};
    struct hm_message message = HM_MSG(state_snapshot);
    hm_view_describe(node->view, &arena, &message.state_snapshot);
    message.state_snapshot.time_ms = wall_ms(node);
    hm_data_put_checked(&content, &message);
    hm_ms wait = content.size * 1000 / BYTES_PER_S;
    cache->write_at = node->now + hm_max(wait, WAIT_LEAST_MS);
    if (hm_data_save_copy(node, HM_NODE_STATE_FILE, &content)) {
        cache->last =
            (struct hm_feed_position){node->view->state_epoch, node->view->state_position};
        cache->members = node->view->members_position;
        cache->renew_at = node->now + RENEW_MS;
    }
}

void hm_state_cache_write(struct hm_node *node)
{
    if (is_current(node) && (has_changed(node) || !hm_swim_is_cut_off(&node->swim))) {
        write_copy(node);
    }
}

static hm_ms copy_deadline(const struct hm_node *node)
{
    const struct hm_state_cache *cache = node->state_cache;
    return !is_current(node) ? HM_NEVER : has_changed(node) ? cache->write_at : cache->renew_at;
}

static void tick_copy(struct hm_node *node)
{
    struct hm_state_cache *cache = node->state_cache;
    if (node->now < copy_deadline(node)) {
        return;
    }
    if (has_changed(node) || !hm_swim_is_cut_off(&node->swim)) {
        write_copy(node);
    } else { /* this node may be isolated, so its state may be outdated */
        cache->renew_at = node->now + WAIT_LEAST_MS;
    }
}

/* ---- startup ---- */

/* Loads the cached state. Returns NULL on success, or the reason why the file was ignored. */
static const char *load_copy(struct hm_node *node, struct hm_bytes content)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    const struct hm_state_snapshot *snapshot = &message.state_snapshot;
    const char *why = NULL;
    struct hm_bytes body = {content.data, content.size > 4 ? content.size - 4 : 0};
    struct hm_reader sum = hm_reader_of((struct hm_bytes){content.data + body.size, 4});
    if (body.size == 0 || hm_get_u32(&sum) != hm_crc32c(0, body)) {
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
    return node->consumes && !node->is_control && node->config.durable &&
           HM_FIND(node->config.modules, node->config.module_count, module,
                   (*module)->feeds & HM_FEEDS_CACHED);
}

void hm_state_cache_load(struct hm_node *node, const struct hm_disk_file *files, size_t count)
{
    node->state_cache->is_wanted = is_wanted(node);
    hm_node_set_busy(node, HM_ROW_state_cache, is_wanted(node));
    for (size_t i = 0; i < count && is_wanted(node); i++) {
        if (strcmp(files[i].name, HM_NODE_STATE_FILE) != 0) {
            continue;
        }
        const char *why = load_copy(node, files[i].content);
        node->state_cache->ignored_reason = why;
        if (why) {
            hm_io_queue_log(node, HM_LOG_WARN, "cached state ignored",
                            "reason=\"%s\" next=\"waiting for the cluster\"", why);
        }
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

const struct hm_subsystem hm_subsystem_state_cache = {
    .size = sizeof(struct hm_state_cache),
    .phases = HM_IN(MEMBER),
    .tick = tick_copy,
    .deadline = copy_deadline,
};
