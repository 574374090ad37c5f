#include "core/wire/fields.h"

#include <stddef.h>

/* clang-format off */
#define HM_STRUCT(struct_name, doc, ...)                                                           \
    static const struct hm_struct_fields *fields_of_##struct_name(void)                            \
    {                                                                                              \
        typedef struct hm_##struct_name here;                                                      \
        static const struct hm_field fields[] = {__VA_ARGS__};                                     \
        static const struct hm_struct_fields all = {fields, HM_COUNT(fields),        \
                                                    sizeof(here)};                                 \
        return &all;                                                                               \
    }
#define HM_MESSAGE(number, struct_name, class, doc, ...) HM_STRUCT(struct_name, doc, __VA_ARGS__)
#undef HM_FIELD
#undef HM_NEST
#undef HM_LIST
#define HM_FIELD(field_type, field, doc)                                                           \
            {.type = HM_FIELD_##field_type, .name = #field, .offset = offsetof(here, field)},
#define HM_NEST(struct_name, field, doc)                                                           \
            {.type = HM_FIELD_NEST, .name = #field, .offset = offsetof(here, field),               \
             .items = fields_of_##struct_name},
#define HM_LIST(struct_name, field, limit, doc)                                                    \
            {.type = HM_FIELD_LIST, .name = #field, .offset = offsetof(here, field),               \
             .count_offset = offsetof(here, field##_count), .max_count = (limit),                       \
             .items = fields_of_##struct_name},
#include "core/wire/messages.def"
#include "core/wire/undef.h"

#define HM_STRUCT(...)
#define HM_MESSAGE(number, struct_name, ...) [number] = fields_of_##struct_name,
static const struct hm_struct_fields *(*const messages[])(void) = {
#include "core/wire/messages.def"
};
#include "core/wire/undef.h"
/* clang-format on */

const struct hm_struct_fields *hm_message_fields(enum hm_message_kind kind)
{
    HM_ASSERT((size_t)kind < HM_COUNT(messages) && messages[kind] != NULL);
    return messages[kind]();
}
