/* Detects and sanitizes names and texts in messages that are unsafe to print. */
#include "core/base/utf8.h"
#include "core/wire/fields.h"

/* Without an arena, the functions below only check, and use the state machine's rules. */
static bool is_plain(struct hm_bytes text, const struct hm_arena *arena)
{
    return arena ? hm_utf8_is_printable(text) : hm_utf8_is_plain(text);
}

static bool plain_name(struct hm_name *name, struct hm_arena *arena)
{
    if (is_plain(hm_name_bytes(name), arena)) {
        return true;
    }
    if (arena) {
        hm_utf8_make_plain(name->text, name->size);
    }
    return false;
}

static bool plain_text(struct hm_bytes *text, struct hm_arena *arena)
{
    if (is_plain(*text, arena)) {
        return true;
    }
    if (arena) {
        char *copy = hm_arena_text(arena, (const char *)text->data, text->size);
        hm_utf8_make_plain(copy, text->size);
        text->data = (const uint8_t *)copy;
    }
    return false;
}

static bool plain_fields(const struct hm_struct_fields *all, uint8_t *in, struct hm_arena *arena)
{
    bool plain = true;
    for (const struct hm_field *field = all->fields; field < all->fields + all->count; field++) {
        void *value = in + field->offset;
        if (field->type == HM_FIELD_name) {
            plain &= plain_name(value, arena);
        } else if (field->type == HM_FIELD_text) {
            plain &= plain_text(value, arena);
        } else if (field->type == HM_FIELD_NEST) {
            plain &= plain_fields(field->items(), value, arena);
        } else if (field->type == HM_FIELD_LIST) {
            const struct hm_struct_fields *item = field->items();
            uint32_t count = *(const uint32_t *)(in + field->count_offset);
            for (uint32_t i = 0; i < count; i++) {
                plain &= plain_fields(item, *(uint8_t **)value + (size_t)i * item->bytes, arena);
            }
        }
    }
    return plain;
}

bool hm_message_is_plain(const struct hm_message *message)
{
    /* Nothing is changed without an arena. */
    return plain_fields(hm_message_fields(message->kind),
                        hm_message_body((struct hm_message *)message), NULL);
}

void hm_message_make_plain(struct hm_message *message, struct hm_arena *arena)
{
    (void)plain_fields(hm_message_fields(message->kind), hm_message_body(message), arena);
}
