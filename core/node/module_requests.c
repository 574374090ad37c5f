/* Implements the functions of hivemind/module.h with which middlewares inspect requests. */
#include "core/node/runtime/node_permissions.h"
#include "core/node/runtime/node_struct.h"

struct hm_id hm_request_from(const struct hm_request *request)
{
    return request->from;
}

const char *hm_request_name(const struct hm_request *request)
{
    return hm_message_name(request->message->kind);
}

uint64_t hm_request_token(const struct hm_request *request)
{
    return request->token;
}

void hm_request_message(const struct hm_request *request, struct hm_buf *out)
{
    hm_message_encode(out, request->message);
}

const struct hm_name *hm_request_subject(const struct hm_request *request)
{
    const struct hm_message *message = request->message;
    switch ((int)message->kind) {
    case HM_MSG_join:
        return &message->join.member.name;
    case HM_MSG_announce:
    case HM_MSG_takeover:
    case HM_MSG_withdraw:
    case HM_MSG_drain:
    case HM_MSG_change_instance:
        return &message->announce.service; /* all these messages begin with `service` */
    default:
        return NULL;
    }
}

bool hm_request_changes(const struct hm_request *request)
{
    switch ((int)request->message->kind) {
    case HM_MSG_join:
    case HM_MSG_leave:
    case HM_MSG_announce:
    case HM_MSG_takeover:
    case HM_MSG_withdraw:
    case HM_MSG_drain:
    case HM_MSG_host_extension_request:
    case HM_MSG_emit:
    case HM_MSG_token_change:
    case HM_MSG_restricted_token_change:
        return true;
    case HM_MSG_change_instance:
        return request->message->change_instance.what != HM_REPORT_PASSING &&
               request->message->change_instance.what != HM_REPORT_FAILING;
    default:
        return false;
    }
}

bool hm_request_is_privileged(const struct hm_request *request)
{
    return request->owner;
}

/* Returns true if the submit writes records that no role owns. The writer is the node that owns
 * the session, even if a control node forwarded the submit. */
static bool is_write(const struct hm_submit *submit)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message request;
    return hm_message_decode_only(submit->request, HM_MSG_request_write, &arena, &request) ==
               HM_OK &&
           !hm_permissions_has_roles(&request.request_write);
}

bool hm_request_writes(const struct hm_request *request, struct hm_id *writer)
{
    const struct hm_message *message = request->message;
    if (message->kind == HM_MSG_submit && is_write(&message->submit)) {
        *writer = message->submit.session;
        return true;
    }
    return false;
}
