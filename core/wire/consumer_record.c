/* Decodes the records of HM_SCOPE_CONSUMERS for plugins, which cannot use the core's messages. */
#include "core/wire/message.h"

#include <hivemind/records.h>

bool hm_consumer_has_role(const struct hm_module_record *record, const char *role,
                          struct hm_addr *addr)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    const struct hm_consumer *consumer = &message.consumer;
    bool is_read =
        hm_message_decode_only(record->value, HM_MSG_consumer, &arena, &message) == HM_OK;
    *addr = is_read && !consumer->failed ? consumer->addr : (struct hm_addr){0};
    return is_read &&
           HM_FIND(consumer->roles, consumer->roles_count, own, hm_name_is(&own->name, role));
}
