/* Describes the fields of every struct of messages.def as data. For code that handles messages of
 * any kind and need not be fast: printing, checking for control characters, generating random
 * messages. */
#pragma once

#include "core/wire/message.h"

enum hm_field_type {
    HM_FIELD_u8,
    HM_FIELD_u16,
    HM_FIELD_u32,
    HM_FIELD_u64,
    HM_FIELD_flag,
    HM_FIELD_id,
    HM_FIELD_name,
    HM_FIELD_addr,
    HM_FIELD_text,
    HM_FIELD_bytes,
    HM_FIELD_rest,
    HM_FIELD_NEST,
    HM_FIELD_LIST,
};

struct hm_struct_fields;

struct hm_field {
    const struct hm_struct_fields *(*items)(void); /* fields of a nested struct or list item */
    uint32_t max_count;                            /* maximum number of list items */
    uint16_t offset;                               /* for a list, the offset of its pointer */
    uint16_t count_offset;                         /* offset of a list's uint32_t count */
    uint8_t type;
    char name[23]; /* an array instead of a pointer, to avoid relocations at startup */
};

struct hm_struct_fields {
    const struct hm_field *fields;
    uint32_t count;
    uint32_t bytes; /* size of the struct in memory */
};

/* Returns the field descriptions of the body of a message kind, which must exist (asserted). */
const struct hm_struct_fields *hm_message_fields(enum hm_message_kind kind);

static inline void *hm_message_body(struct hm_message *message)
{
    return &message->ping;
}
