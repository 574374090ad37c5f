#include "core/plugin_host/output/request_builder.h"

#include "core/wire/fields.h"

#include <string.h>

static bool accepts_type(const char *field, const char *parameter)
{
    return strcmp(field, parameter) == 0 ||
           (strcmp(field, "service") == 0 && strcmp(parameter, "name") == 0) ||
           (strcmp(field, "timeout_ms") == 0 && strcmp(parameter, "wait") == 0);
}

static bool set_field(uint8_t type, void *field, const struct hm_conf_node *value)
{
    switch ((enum hm_field_type)type) {
    case HM_FIELD_u16:
        *(uint16_t *)field = (uint16_t)value->integer;
        return true;
    case HM_FIELD_u32:
        *(uint32_t *)field = (uint32_t)value->integer;
        return true;
    case HM_FIELD_flag:
        *(bool *)field = value->integer;
        return true;
    case HM_FIELD_name:
        *(struct hm_name *)field = hm_name_of(value->text);
        return true;
    case HM_FIELD_addr:
        *(struct hm_addr *)field = value->addr;
        return true;
    case HM_FIELD_text:
        *(struct hm_bytes *)field = hm_bytes_of_text(value->text);
        return true;
    default:
        return false;
    }
}

bool hm_request_builder_set(struct hm_message *request, const char *parameter,
                            const struct hm_conf_node *value)
{
    const struct hm_struct_fields *all = hm_message_fields(request->kind);
    const struct hm_field *field =
        HM_FIND(all->fields, all->count, one, accepts_type(one->name, parameter));
    return field &&
           set_field(field->type, (uint8_t *)hm_message_body(request) + field->offset, value);
}

enum hm_status hm_answer_status(const struct hm_message *answer, struct hm_bytes *reason)
{
    const struct hm_struct_fields *all = hm_message_fields(answer->kind);
    const struct hm_field *status =
        HM_FIND(all->fields, all->count, one, strcmp(one->name, "status") == 0);
    const struct hm_field *why =
        HM_FIND(all->fields, all->count, one, strcmp(one->name, "reason") == 0);
    const uint8_t *body = (const uint8_t *)&answer->ping;
    if (!status || !why || answer->kind == HM_MSG_change_report ||
        (answer->kind == HM_MSG_events_reply && answer->events_reply.status == HM_COMPACTED)) {
        return HM_OK;
    }
    *reason = *(const struct hm_bytes *)(const void *)(body + why->offset);
    return (enum hm_status) * (const uint16_t *)(const void *)(body + status->offset);
}
