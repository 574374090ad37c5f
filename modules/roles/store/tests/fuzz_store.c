/* Fuzzes a dataset replica with messages from other replicas and requests from clients. The
 * input is a sequence of steps, each with a kind (u8), a length (u16) and that many bytes. If
 * the kind is 128 or higher, the bytes seed a generated message. The replica commits after each
 * step. */
#include "core/base/assert.h"
#include "core/base/random.h"
#include "modules/roles/store/list_order.h"
#include "modules/roles/store/replica.h"
#include "modules/roles/store/row_reader.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define NOW_MS UINT64_C(1800000000000)

enum { PUSH, PULL, PULLED, WRITE, READ, VERSION, STEPS };

static const enum hm_store_kind kinds[] = {
    [PUSH] = HM_KIND_store_push,   [PULL] = HM_KIND_store_pull, [PULLED] = HM_KIND_store_pulled,
    [WRITE] = HM_KIND_store_write, [READ] = HM_KIND_store_read, [VERSION] = HM_KIND_store_vector,
};

/* ---- random messages, in their encoded form ---- */

/* Appends a number of at most `bits` bits. Small numbers are frequent. */
static void generate_number(struct hm_random *random, unsigned bits, struct hm_buf *out)
{
    uint64_t width =
        hm_random_between(random, 1, hm_random_chance(random, 500) ? hm_min(bits, 3u) : bits);
    hm_put_varint(out, hm_random_u64(random) >> (64 - width));
}

static void generate_text(struct hm_random *random, struct hm_buf *out)
{
    static const char *const texts[] = {"",     "a",  "b",         "\"a\"", "1",
                                        "null", "{}", "{\"a\":1}", "\xff"};
    hm_wire_put_bytes(out, hm_bytes_of_text(texts[hm_random_below(random, HM_COUNT(texts))]));
}

/* A further pass over messages.def, in the manner of hivemind/codec.h. */
/* clang-format off */
#define GENERATE_flag  generate_number(random, 1, out);
#define GENERATE_u8    generate_number(random, 7, out);
#define GENERATE_u32   generate_number(random, 32, out);
#define GENERATE_u64   generate_number(random, 64, out);
#define GENERATE_id    hm_wire_put_id(out, hm_random_id(random));
#define GENERATE_name  generate_text(random, out);
#define GENERATE_text  GENERATE_name
#define GENERATE_bytes GENERATE_name
#define GENERATE_rest  GENERATE_name
#define GENERATE_FIELD(type) GENERATE_##type
#define GENERATE_NEST(type)  generate_##type(random, out);
#define GENERATE_LIST(type)                                                                        \
    {                                                                                              \
        uint64_t count = hm_random_below(random, 5);                                               \
        for (hm_put_varint(out, count); count > 0; count--) {                                      \
            GENERATE_NEST(type)                                                                    \
        }                                                                                          \
    }
#define GENERATE_A(kind, type, ...) GENERATE_##kind(type) GENERATE_B
#define GENERATE_B(kind, type, ...) GENERATE_##kind(type) GENERATE_A
#define GENERATE_A_END
#define GENERATE_B_END
#undef HM_CODEC_MESSAGE
#define HM_CODEC_MESSAGE(name, doc, ...)                                                           \
    __attribute__((unused))                                                                        \
    static void generate_##name(struct hm_random *random, struct hm_buf *out)                      \
    {                                                                                              \
        HM_CODEC_PASS(GENERATE_A __VA_ARGS__)                                                      \
    }
#include "modules/roles/store/messages.def"

static void generate_message(struct hm_random *random, enum hm_store_kind kind, struct hm_buf *out)
{
#define GENERATE_CASE(tag, name) case tag: generate_##name(random, out); break;
    switch (kind) { HM_STORE_MESSAGES(GENERATE_CASE) }
}
/* clang-format on */

/* ---- steps ---- */

static bool make(uint8_t kind, struct hm_bytes bytes, struct hm_arena *arena,
                 struct hm_store_message *out)
{
    struct hm_random random;
    if (kind < 128) {
        return hm_store_decode(bytes, kinds[kind % STEPS], arena, out) == HM_OK;
    }
    hm_random_init(&random, bytes.size ? bytes.data[0] : kind);
    HM_LOCAL(hm_buf, body);
    HM_LOCAL(hm_buf, tagged);
    generate_message(&random, kinds[kind % STEPS], &body);
    hm_put_varint(&tagged, kinds[kind % STEPS]);
    hm_wire_put_bytes(&tagged, hm_buf_view(&body));
    enum hm_status status = hm_store_decode(hm_arena_copy(arena, hm_buf_view(&tagged)),
                                            kinds[kind % STEPS], arena, out);
    HM_ASSERT(status == HM_OK);
    if (out->kind == HM_KIND_store_push) {
        out->store_push.dataset = out->store_push.list = 1;
    } else if (out->kind == HM_KIND_store_pull) {
        out->store_pull.dataset = out->store_pull.list = 1;
    }
    return true;
}

static void take_step(struct hm_store_replica *replica, uint8_t kind, struct hm_bytes bytes)
{
    struct hm_arena arena = {0};
    struct hm_store_message message;
    struct hm_buf out = {0};
    struct hm_buf why = {0};
    struct hm_store_vector version;
    (void)!hm_vector_read(bytes, &arena, &version);
    if (make(kind, bytes, &arena, &message)) {
        switch (message.kind) {
        case HM_KIND_store_push:
            (void)!hm_store_replica_apply_push(replica, NOW_MS, &message.store_push);
            break;
        case HM_KIND_store_pull:
            (void)!hm_store_replica_answer(replica, NOW_MS, &message.store_pull, &out);
            break;
        case HM_KIND_store_pulled:
            hm_store_replica_build_pull(replica, NOW_MS, &out);
            (void)hm_store_replica_apply_pull(replica, replica->list, NOW_MS,
                                              &message.store_pulled);
            break;
        case HM_KIND_store_write:
            (void)!hm_list_order_set(&replica->file, &message.store_write, NOW_MS, &arena, &why);
            if (!replica->must_copy) {
                (void)!hm_store_replica_write(replica, NOW_MS, &message.store_write, &why);
            }
            break;
        case HM_KIND_store_read:
            (void)!hm_reader_answer(&replica->file, &replica->vector, &message.store_read,
                                    &(struct hm_store_vector){0}, (int64_t)NOW_MS, &out);
            break;
        default:
            hm_vector_print(&message.store_vector, &out);
        }
    }
    hm_buf_clear(&out);
    hm_store_replica_tick(replica, NOW_MS);
    (void)hm_store_replica_push(replica, &out);
    enum hm_status status = hm_store_replica_commit(replica, NOW_MS);
    HM_ASSERT(status == HM_OK);
    hm_buf_fini(&out);
    hm_buf_fini(&why);
    hm_arena_fini(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hm_store_replica replica;
    struct hm_reader in = hm_reader_of((struct hm_bytes){data, size});
    enum hm_status status = hm_store_replica_open(&replica, ":memory:", 1, 1, 0, NOW_MS);
    HM_ASSERT(status == HM_OK);
    replica.skips_backup = true;
    struct hm_dataset_replica other = {.number = 2};
    hm_store_replica_set_list(
        &replica, 1, &(struct hm_dataset){.replicas = &other, .replicas_count = 1}, NOW_MS);
    while (hm_reader_left(&in) > 3) {
        uint8_t kind = hm_get_u8(&in);
        size_t length = hm_get_u8(&in);
        length = length << 8 | hm_get_u8(&in);
        take_step(&replica, kind, hm_get_bytes(&in, hm_min(length, hm_reader_left(&in))));
    }
    hm_store_replica_close(&replica);
    return 0;
}
