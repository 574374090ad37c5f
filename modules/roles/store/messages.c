#include "modules/roles/store/messages.h"

void hm_store_encode(struct hm_buf *out, const struct hm_store_message *message)
{
    HM_LOCAL(hm_buf, body);
    switch (message->kind) {
#define ENCODE(tag, name)                          \
    case tag:                                      \
        hm_##name##_encode(&message->name, &body); \
        break;
        HM_STORE_MESSAGES(ENCODE)
#undef ENCODE
    }
    hm_put_varint(out, message->kind);
    hm_wire_put_bytes(out, hm_buf_view(&body));
}

enum hm_status hm_store_decode_next(struct hm_reader *in, struct hm_arena *arena,
                                    struct hm_store_message *out)
{
    uint64_t kind = hm_get_varint(in);
    struct hm_bytes body = hm_wire_get_bytes(in);
    bool is_valid = false;
    switch (in->bad ? 0 : kind) {
#define DECODE(tag, name)                                       \
    case tag:                                                   \
        is_valid = hm_##name##_decode(body, arena, &out->name); \
        break;
        HM_STORE_MESSAGES(DECODE)
#undef DECODE
    }
    if (!is_valid) {
        return HM_BAD_BYTES;
    }
    out->kind = (enum hm_store_kind)kind;
    return HM_OK;
}

enum hm_status hm_store_decode(struct hm_bytes bytes, enum hm_store_kind kind,
                               struct hm_arena *arena, struct hm_store_message *out)
{
    struct hm_reader in = hm_reader_of(bytes);
    struct hm_reader header = in;
    bool is_expected = hm_get_varint(&header) == kind;
    (void)hm_wire_get_bytes(&header);
    return is_expected && hm_wire_is_read(&header) ? hm_store_decode_next(&in, arena, out)
                                                   : HM_BAD_BYTES;
}
