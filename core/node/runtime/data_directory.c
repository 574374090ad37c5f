/* The node's data directory: the write queue for small files, and the file `identity`. */
#include "core/node/runtime/data_directory.h"

#include "core/base/hash.h"
#include "core/node/runtime/data_directory_internal.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/node_struct.h"
#include "core/node/runtime/peers.h"

#include <stdio.h>
#include <string.h>

#define CONSUMERS_KNOWN 3u /* consumer addresses that a node persists for its next start */

static struct hm_file_write *find_write(struct hm_disk_queue *disk, const char *file)
{
    /* A write that is in flight must not be modified. */
    size_t first = disk->busy && !disk->journal_is_out ? 1 : 0;
    return HM_FIND(disk->files + first, disk->count - first, write,
                   strcmp(write->op.file, file) == 0);
}

static struct hm_file_write *add_write(struct hm_disk_queue *disk, enum hm_disk_op_kind kind,
                                       const char *file)
{
    struct hm_file_write *write = &HM_APPEND(disk->files, disk->count);
    *write = (struct hm_file_write){.op = {.kind = kind}, .order = ++disk->order_last};
    snprintf(write->op.file, sizeof write->op.file, "%s", file);
    return write;
}

void hm_data_save_file(struct hm_node *node, const char *file, struct hm_bytes content)
{
    if (!node->config.durable) {
        return;
    }
    struct hm_disk_queue *disk = node->disk_queue;
    struct hm_file_write *write = find_write(disk, file);
    if (!write) {
        write = add_write(disk, HM_DISK_REPLACE, file);
    }
    write->op.kind = HM_DISK_REPLACE; /* the queued operation may be a removal */
    hm_buf_set(&write->content, content);
    if (disk->retry_at != HM_NEVER) {
        disk->retry_at = hm_min(node->now, disk->retry_at); /* the disk may have free space again */
    }
}

bool hm_data_save_copy(struct hm_node *node, const char *file, struct hm_buf *content)
{
    struct hm_disk_queue *disk = node->disk_queue;
    if (disk->copy || !node->config.durable) {
        hm_buf_fini(content);
        return false;
    }
    struct hm_file_write *write = &disk->copy_write;
    enum hm_disk_op_kind kind = content->size ? HM_DISK_REPLACE : HM_DISK_REMOVE;
    *write = (struct hm_file_write){.op = {.kind = kind, .bytes = hm_buf_view(content)},
                                    .content = *content};
    snprintf(write->op.file, sizeof write->op.file, "%s", file);
    *content = (struct hm_buf){0};
    disk->copy = ++disk->number_last;
    hm_io_queue_add(node, &(struct hm_io_action){.kind = HM_IO_ACTION_DISK,
                                                 .is_background = true,
                                                 .ops = &write->op,
                                                 .op_count = 1,
                                                 .number = disk->copy});
    return true;
}

void hm_data_drop_file(struct hm_node *node, const char *file)
{
    if (node->config.durable) {
        (void)add_write(node->disk_queue, HM_DISK_REMOVE, file);
    }
}

bool hm_data_files_are_durable(const struct hm_node *node)
{
    return node->disk_queue->count == 0;
}

uint64_t hm_data_last_write(const struct hm_node *node, const char *prefix)
{
    const struct hm_disk_queue *disk = node->disk_queue;
    size_t i = disk->count;
    while (i > 0 && strncmp(disk->files[i - 1].op.file, prefix, strlen(prefix)) != 0) {
        i--;
    }
    return i ? disk->files[i - 1].order : 0;
}

enum hm_status hm_data_write_status(const struct hm_node *node, uint64_t order)
{
    const struct hm_disk_queue *disk = node->disk_queue;
    if (disk->count == 0 || disk->files[0].order > order) {
        return HM_OK;
    }
    bool failed = disk->retry_at != HM_NEVER && node->now < disk->retry_at;
    return failed && node->disk_failure != HM_OK ? node->disk_failure : HM_BUSY;
}

void hm_data_put_checked(struct hm_buf *out, const struct hm_message *message)
{
    hm_message_encode(out, message);
    hm_put_u32(out, hm_crc32c(0, hm_buf_view(out)));
}

bool hm_data_get_checked(struct hm_bytes content, enum hm_message_kind kind, struct hm_arena *arena,
                         struct hm_message *out)
{
    if (content.size <= 4) {
        return false;
    }
    struct hm_bytes body = {content.data, content.size - 4};
    struct hm_reader sum = hm_reader_of((struct hm_bytes){content.data + body.size, 4});
    return hm_get_u32(&sum) == hm_crc32c(0, body) &&
           hm_message_decode_only(body, kind, arena, out) == HM_OK;
}

void hm_data_put_identity(struct hm_buf *out, const struct hm_node_identity *identity)
{
    hm_data_put_checked(
        out, &(struct hm_message){.kind = HM_MSG_node_identity, .node_identity = *identity});
}

bool hm_data_get_identity(struct hm_bytes content, struct hm_arena *arena,
                          struct hm_node_identity *out)
{
    struct hm_message message;
    bool is_valid = hm_data_get_checked(content, HM_MSG_node_identity, arena, &message);
    if (is_valid) {
        *out = message.node_identity;
    }
    return is_valid;
}

struct hm_addr hm_node_last_address(struct hm_bytes identity)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_node_identity was;
    return hm_data_get_identity(identity, &arena, &was) ? was.addr : (struct hm_addr){0};
}

uint64_t hm_node_last_cluster(struct hm_bytes identity)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_node_identity was;
    return hm_data_get_identity(identity, &arena, &was) ? was.cluster : 0;
}

bool hm_node_has_voted(struct hm_bytes identity)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_node_identity was;
    return hm_data_get_identity(identity, &arena, &was) && was.voted;
}

/* Lists the addresses to contact after a restart: control nodes and a few consumers. Consumers
 * can readmit a member while no control node is running. A control node takes the other control
 * nodes from its log. A node that is giving up the control role lists nothing, because its log
 * may be outdated. */
static size_t list_known(const struct hm_node *node, struct hm_addr *out)
{
    if (node->gives_up_control) {
        return 0;
    }
    struct hm_peer peers[HM_NODE_KNOWN_MAX + CONSUMERS_KNOWN];
    size_t count = hm_peers_with_role(node, "control", peers, HM_NODE_KNOWN_MAX);
    if (!node->is_control) {
        size_t consumers = hm_peers_consumers(node, &node->id, peers + count, CONSUMERS_KNOWN);
        size_t max_count = HM_NODE_KNOWN_MAX - consumers;
        if (count > max_count) {
            memmove(peers + max_count, peers + count, consumers * sizeof *peers);
            count = max_count;
        }
        count += consumers;
    }
    for (size_t i = 0; i < count; i++) {
        out[i] = peers[i].addr;
    }
    return count;
}

/* Updates node->known, copies the addresses to `out`, and returns their count. While a restarted
 * node is still in phase IDENTIFYING, the addresses from before the restart are retained. */
static uint32_t update_known(struct hm_node *node, struct hm_address *out)
{
    struct hm_addr known[HM_NODE_KNOWN_MAX];
    bool starts = node->phase == HM_PHASE_IDENTIFYING && !node->is_control;
    size_t count = starts ? 0 : list_known(node, known);
    if (count) {
        memcpy(node->known, known, count * sizeof *known);
        node->known_count = count;
    }
    for (size_t i = 0; i < node->known_count; i++) {
        out[i].addr = node->known[i];
    }
    return (uint32_t)node->known_count;
}

static void persist_identity(struct hm_node *node, struct hm_address *controls, uint32_t count)
{
    HM_LOCAL(hm_buf, bytes);
    hm_data_put_identity(&bytes, &(struct hm_node_identity){.id = node->id,
                                                            .name = node->config.name,
                                                            .cluster = node->cluster,
                                                            .boot = node->boot,
                                                            .voted = node->journal_begun,
                                                            .controls = controls,
                                                            .controls_count = count,
                                                            .addr = node->config.addr});
    hm_data_save_file(node, HM_NODE_IDENTITY_FILE, hm_buf_view(&bytes));
}

void hm_data_save_identity(struct hm_node *node)
{
    struct hm_address known[HM_NODE_KNOWN_MAX];
    uint32_t count = update_known(node, known);
    persist_identity(node, known, count);
}

void hm_data_save_known(struct hm_node *node)
{
    struct hm_addr known[HM_NODE_KNOWN_MAX];
    size_t count = list_known(node, known);
    bool same = count == node->known_count;
    for (size_t i = 0; i < count && same; i++) {
        same = hm_addr_equal(&known[i], &node->known[i]);
    }
    if (count && !same) {
        hm_data_save_identity(node);
    }
}

void hm_data_save_rejoin_address(struct hm_node *node, const struct hm_addr *to)
{
    struct hm_address control = {.addr = *to};
    persist_identity(node, &control, 1);
}

uint64_t hm_data_hung_seconds(const struct hm_node *node)
{
    constexpr hm_ms HUNG_MS = 30'000;
    hm_ms waited_ms = node->disk_queue->waited_ms;
    return waited_ms >= HUNG_MS ? waited_ms / 1000 : 0;
}

bool hm_data_disk_has_failed(const struct hm_node *node)
{
    return node->disk_failure != HM_OK || hm_data_hung_seconds(node) != 0;
}

bool hm_data_copy_is_in_flight(const struct hm_node *node)
{
    return node->disk_queue->copy != 0;
}

bool hm_data_copy_has_failed(const struct hm_node *node)
{
    return node->disk_queue->copy_failed;
}

void hm_data_log_unwritten_files(struct hm_node *node)
{
    const struct hm_disk_queue *disk = node->disk_queue;
    for (size_t i = 0; i < disk->count; i++) {
        hm_io_queue_log(node, HM_LOG_ERROR, "file not written", "file=%s reason=\"%s\"",
                        disk->files[i].op.file, hm_status_text(node->disk_failure));
    }
}
