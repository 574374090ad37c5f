/* Fuzzes the start of a node from a data directory with arbitrary files. The node must either
 * start or report an error, and must be able to restart from the files that it has written.
 *
 * The first byte selects the node's roles. A sequence of files follows: a selector (u8), a size
 * (u16, little endian) and the content. Flags in the selector request a generated message of the
 * file's kind, or a valid checksum. */
#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/node/consumer/state_cache.h"
#include "core/node/node.h"
#include "core/node/runtime/data_format.h"
#include "tests/test_keys.h"
#include "tests/unit/journal_disk.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define TICKS   20u
#define CLUSTER 7u

/* Flags in a file's first byte. The lower bits select the file. */
#define IS_MADE   0x80u
#define IS_SEALED 0x40u
#define IS_OF_KEY 0x20u /* selects one of the last three files */

static const struct {
    const char *name;
    enum hm_message_kind kind; /* the message that the file contains */
    bool sealed;               /* the file ends with a checksum */
} known[] = {
    {HM_NODE_IDENTITY_FILE, HM_MSG_node_identity, true},
    {HM_NODE_REJOIN_FILE, HM_MSG_node_identity, true},
    {HM_NODE_FENCED_FILE, HM_MSG_fenced_by, false},
    {HM_NODE_PROMISE_FILE, HM_MSG_bootstrap_promise, false},
    {HM_NODE_BOOTSTRAP_FILE, HM_MSG_NONE, false},
    {HM_NODE_FORMAT_FILE, HM_MSG_NONE, false},
    {HM_NODE_STATE_FILE, HM_MSG_state_snapshot, true},
    {"journal-0000000000000001", HM_MSG_NONE, false},
    {HM_NODE_KEY_FILE, HM_MSG_NONE, false},
    {HM_NODE_ENDORSEMENT_FILE, HM_MSG_signed_endorsement, false},
    {HM_NODE_TRUSTED_FILE, HM_MSG_trusted_nodes, true},
};

static const uint8_t key_seed[HM_KEY_BYTES] = {1};

/* Generates a message with this node's name and cluster ID, so that it passes the first checks. */
static void make_content(enum hm_message_kind kind, uint8_t seed, struct hm_buf *out)
{
    struct hm_random random;
    struct hm_arena arena = {0};
    struct hm_message message;
    hm_random_init(&random, seed);
    hm_message_generate(&random, kind, &arena, &message);
    if (kind == HM_MSG_node_identity) {
        message.node_identity.name = hm_name_of("one");
        message.node_identity.cluster = CLUSTER;
    } else if (kind == HM_MSG_state_snapshot) {
        message.state_snapshot.cluster = CLUSTER;
        message.state_snapshot.time_ms = 1000000;
    } else if (kind == HM_MSG_trusted_nodes) {
        message.trusted_nodes.cluster = CLUSTER;
        if (seed % 2) {
            message.trusted_nodes.root =
                (struct hm_bytes){test_root()->public_key, HM_PUBLIC_KEY_BYTES};
        }
    }
    hm_message_encode(out, &message);
    hm_arena_fini(&arena);
}

static void read_files(struct disk *disk, struct hm_reader *in)
{
    while (hm_reader_left(in) >= 3) {
        unsigned what = hm_get_u8(in);
        size_t which = what & IS_OF_KEY ? 8 + what % 3 : what % 8;
        size_t size = hm_get_u8(in);
        size += (size_t)hm_get_u8(in) << 8;
        struct hm_bytes bytes = hm_get_bytes(in, hm_min(size, hm_reader_left(in)));
        struct hm_buf content = {0};
        bool is_made = what & IS_MADE && known[which].kind != HM_MSG_NONE;
        if (is_made) {
            make_content(known[which].kind, (uint8_t)size, &content);
        } else {
            hm_buf_append(&content, bytes.data, bytes.size);
        }
        if (known[which].sealed && what & (IS_MADE | IS_SEALED)) {
            hm_put_u32(&content, hm_crc32c(0, hm_buf_view(&content)));
        }
        disk_remove(disk, known[which].name);
        struct hm_disk_file *file = disk_create(disk, known[which].name, content.size);
        hm_buf_append(&content, "", 1);
        memcpy(disk_bytes(file), content.data, file->content.size);
        hm_buf_fini(&content);
    }
}

/* ---- a node ---- */

static const char *const roles[] = {"control", "dns", "host", NULL};
static const struct hm_module everything = {.abi = HM_MODULE_ABI,
                                            .kind = HM_MODULE_ROLE,
                                            .name = "everything",
                                            .roles = roles,
                                            .feeds = HM_FEEDS_STATE | HM_FEEDS_CACHED};
static const struct hm_module *const modules[] = {&everything};

static enum hm_status do_ops(struct disk *disk, const struct hm_io_action *action)
{
    enum hm_status status = HM_OK;
    for (size_t i = 0; i < action->op_count && status == HM_OK; i++) {
        const struct hm_disk_op *op = &action->ops[i];
        bool exists = op->kind == HM_DISK_ALLOCATE && disk_find(disk, op->file);
        status = exists ? HM_EXISTS : disk_do(disk, op);
    }
    return status;
}

/* Returns false if the node refused to start. */
static bool run_node(struct disk *disk, uint8_t which)
{
    struct hm_buf error = {0};
    struct hm_node_config config = {.name = hm_name_of("one"),
                                    .addr = {.family = 4, .ip = {10, 0, 0, 1}, .port = 9610},
                                    .roles = {hm_name_of(which & 1 ? "control" : "dns")},
                                    .role_count = 1,
                                    .bootstrap = which & 2,
                                    .durable = true,
                                    .seed = which,
                                    .modules = modules,
                                    .module_count = 1};
    memcpy(config.key_seed, key_seed, sizeof key_seed);
    give_root_key(&config);
    struct hm_node *node = hm_node_new(&config, &error);
    HM_ASSERT(node);
    hm_ms now = 1000;
    enum hm_status status = hm_node_start(node, now, 1000000, disk->files, disk->count, &error);
    HM_ASSERT((status == HM_OK) == (error.size == 0));
    struct hm_io_action action;
    for (size_t i = 0; i < TICKS && status == HM_OK; i++) {
        while (hm_node_output(node, &action)) {
            if (action.kind == HM_IO_ACTION_DISK) {
                hm_node_disk_done(node, now, action.number, do_ops(disk, &action));
            }
        }
        now = hm_max(now, hm_min(hm_node_deadline(node), now + 1000));
        hm_node_tick(node, now);
    }
    hm_node_free(node);
    hm_buf_fini(&error);
    return status == HM_OK;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct disk disk = {.room = UINT64_MAX};
    struct hm_reader in = hm_reader_of((struct hm_bytes){data, size});
    uint8_t which = hm_get_u8(&in);
    read_files(&disk, &in);
    if (run_node(&disk, which)) {
        HM_ASSERT(run_node(&disk, which));
    }
    disk_fini(&disk);
    return 0;
}
