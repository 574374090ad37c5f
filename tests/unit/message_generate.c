/* Generates random messages for tests and fuzzers. */
#include "core/wire/fields.h"

#include "core/base/assert.h"

static uint64_t make_number(struct hm_random *random)
{
    return hm_random_u64(random) >> hm_random_below(random, 64);
}

static struct hm_bytes make_bytes(struct hm_random *random, struct hm_arena *arena)
{
    size_t size = (size_t)hm_random_below(random, 40);
    uint8_t *data = hm_arena_alloc(arena, size, 1);
    hm_random_fill(random, data, size);
    return (struct hm_bytes){data, size};
}

static struct hm_bytes make_text(struct hm_random *random, struct hm_arena *arena)
{
    size_t size = (size_t)hm_random_below(random, 40);
    uint8_t *data = hm_arena_alloc(arena, size, 1);
    for (size_t i = 0; i < size; i++) {
        data[i] = (uint8_t)hm_random_between(random, 1, 255);
    }
    return (struct hm_bytes){data, size};
}

static struct hm_name make_name(struct hm_random *random, struct hm_arena *arena)
{
    struct hm_name name = {0};
    struct hm_bytes text = make_text(random, arena);
    bool fits = hm_name_set(&name, (const char *)text.data, text.size);
    HM_ASSERT(fits);
    return name;
}

static struct hm_addr make_addr(struct hm_random *random)
{
    static const uint8_t families[] = {0, 4, 6};
    struct hm_addr addr = {.family = families[hm_random_below(random, 3)]};
    if (addr.family) {
        hm_random_fill(random, addr.ip, hm_addr_ip_bytes(&addr));
        addr.port = (uint16_t)hm_random_u64(random);
    }
    return addr;
}

static void make_value(struct hm_random *random, struct hm_arena *arena, enum hm_field_type type,
                       void *out)
{
    switch (type) {
    case HM_FIELD_u8:
        *(uint8_t *)out = (uint8_t)make_number(random);
        break;
    case HM_FIELD_u16:
        *(uint16_t *)out = (uint16_t)make_number(random);
        break;
    case HM_FIELD_u32:
        *(uint32_t *)out = (uint32_t)make_number(random);
        break;
    case HM_FIELD_u64:
        *(uint64_t *)out = make_number(random);
        break;
    case HM_FIELD_flag:
        *(bool *)out = hm_random_chance(random, 500);
        break;
    case HM_FIELD_id:
        *(struct hm_id *)out = hm_random_id(random);
        break;
    case HM_FIELD_name:
        *(struct hm_name *)out = make_name(random, arena);
        break;
    case HM_FIELD_addr:
        *(struct hm_addr *)out = make_addr(random);
        break;
    case HM_FIELD_text:
        *(struct hm_bytes *)out = make_text(random, arena);
        break;
    case HM_FIELD_bytes:
    case HM_FIELD_rest:
        *(struct hm_bytes *)out = make_bytes(random, arena);
        break;
    case HM_FIELD_NEST:
    case HM_FIELD_LIST:
        break; /* make_fields recurses into these */
    }
}

static void make_fields(struct hm_random *random, struct hm_arena *arena,
                        const struct hm_struct_fields *all, uint8_t *out)
{
    for (const struct hm_field *field = all->fields; field < all->fields + all->count; field++) {
        if (field->type == HM_FIELD_NEST) {
            make_fields(random, arena, field->items(), out + field->offset);
        } else if (field->type == HM_FIELD_LIST) {
            const struct hm_struct_fields *item = field->items();
            uint32_t count = (uint32_t)hm_random_below(random, hm_min(field->max_count, 4));
            uint8_t *items = hm_arena_alloc(arena, count, item->bytes);
            *(uint8_t **)(out + field->offset) = items;
            *(uint32_t *)(out + field->count_offset) = count;
            for (uint32_t i = 0; i < count; i++) {
                make_fields(random, arena, item, items + (size_t)i * item->bytes);
            }
        } else {
            make_value(random, arena, field->type, out + field->offset);
        }
    }
}

void hm_message_generate(struct hm_random *random, enum hm_message_kind kind,
                         struct hm_arena *arena, struct hm_message *out)
{
    *out = (struct hm_message){.kind = kind};
    make_fields(random, arena, hm_message_fields(kind), hm_message_body(out));
}
