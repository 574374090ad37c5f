/* Prints messages in a human-readable form. */
#include "core/wire/fields.h"

#include <ctype.h>

static void print_text(struct hm_buf *out, struct hm_bytes text)
{
    hm_buf_append_text(out, "\"");
    for (size_t i = 0; i < text.size; i++) {
        uint8_t character = text.data[i];
        if (isprint(character) && character != '"' && character != '\\') {
            hm_put_u8(out, character);
        } else {
            hm_buf_printf(out, "\\x%02x", character);
        }
    }
    hm_buf_append_text(out, "\"");
}

/* A hostile body may be nested arbitrarily deep, so only short bodies are printed as messages. */
#define PRINTED_BODY_BYTES_MAX 1024u

static bool holds_message(struct hm_bytes bytes, struct hm_arena *arena, struct hm_message *inner)
{
    struct hm_reader in = hm_reader_of(bytes);
    return bytes.size && bytes.size <= PRINTED_BODY_BYTES_MAX &&
           hm_message_decode(&in, arena, inner) == HM_OK && hm_reader_left(&in) == 0;
}

static void print_bytes(struct hm_buf *out, struct hm_bytes bytes)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message inner;
    if (holds_message(bytes, &arena, &inner)) {
        hm_buf_append_text(out, "(");
        hm_message_print(out, &inner);
        hm_buf_append_text(out, ")");
    } else {
        hm_buf_printf(out, "<%zu bytes>", bytes.size);
    }
}

static void print_value(struct hm_buf *out, enum hm_field_type type, const void *value)
{
    const struct hm_name *name = value;
    switch (type) {
    case HM_FIELD_u8:
        hm_buf_printf(out, "%u", *(const uint8_t *)value);
        break;
    case HM_FIELD_u16:
        hm_buf_printf(out, "%u", *(const uint16_t *)value);
        break;
    case HM_FIELD_u32:
        hm_buf_printf(out, "%u", *(const uint32_t *)value);
        break;
    case HM_FIELD_u64:
        hm_buf_printf(out, "%llu", (unsigned long long)*(const uint64_t *)value);
        break;
    case HM_FIELD_flag:
        hm_buf_append_text(out, *(const bool *)value ? "yes" : "no");
        break;
    case HM_FIELD_id:
        hm_buf_append_text(out, HM_ID_TEXT(value));
        break;
    case HM_FIELD_name:
        print_text(out, (struct hm_bytes){(const uint8_t *)name->text, name->size});
        break;
    case HM_FIELD_addr:
        hm_buf_append_text(out, HM_ADDR_TEXT(value));
        break;
    case HM_FIELD_text:
        print_text(out, *(const struct hm_bytes *)value);
        break;
    case HM_FIELD_bytes:
    case HM_FIELD_rest:
        print_bytes(out, *(const struct hm_bytes *)value);
        break;
    case HM_FIELD_NEST:
    case HM_FIELD_LIST:
        break; /* handled by print_fields */
    }
}

static void print_fields(struct hm_buf *out, const struct hm_struct_fields *all, const uint8_t *in)
{
    for (const struct hm_field *field = all->fields; field < all->fields + all->count; field++) {
        const uint8_t *value = in + field->offset;
        hm_buf_printf(out, " %s=", field->name);
        if (field->type == HM_FIELD_NEST) {
            hm_buf_append_text(out, "{");
            print_fields(out, field->items(), value);
            hm_buf_append_text(out, " }");
        } else if (field->type == HM_FIELD_LIST) {
            const struct hm_struct_fields *item = field->items();
            const uint8_t *items = *(uint8_t *const *)value;
            uint32_t count = *(const uint32_t *)(in + field->count_offset);
            hm_buf_append_text(out, "[");
            for (uint32_t i = 0; i < count; i++) {
                hm_buf_append_text(out, i ? ";" : "");
                print_fields(out, item, items + (size_t)i * item->bytes);
            }
            hm_buf_append_text(out, " ]");
        } else {
            print_value(out, field->type, value);
        }
    }
}

void hm_message_print(struct hm_buf *out, const struct hm_message *message)
{
    hm_buf_append_text(out, hm_message_name(message->kind));
    print_fields(out, hm_message_fields(message->kind),
                 hm_message_body((struct hm_message *)message));
}
