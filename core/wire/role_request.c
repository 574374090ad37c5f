#include "core/wire/role_request.h"

bool hm_role_request_unwrap(const struct hm_message *message, struct hm_role_ask *out)
{
    if (message->kind == HM_MSG_role_ask) {
        *out = message->role_ask;
    }
    return message->kind == HM_MSG_role_ask;
}

struct hm_answer hm_role_answer_bounded(struct hm_answer answer)
{
    return answer.data.size <= HM_ROLE_ASK_BYTES_MAX
               ? answer
               : (struct hm_answer){.status = HM_TOO_LARGE,
                                    .reason = hm_bytes_of_text("the role's response is too large")};
}

void hm_names_ask_wrap(const struct hm_message *body, struct hm_buf *bytes, struct hm_message *out)
{
    struct hm_name log = hm_name_of("role.names");
    hm_message_encode(bytes, body);
    if (body->kind == HM_MSG_names_register || body->kind == HM_MSG_names_release) {
        *out = HM_MSG(log_write, .name = log, .data = hm_buf_view(bytes));
    } else {
        *out = HM_MSG(log_query, .name = log, .data = hm_buf_view(bytes));
    }
}
