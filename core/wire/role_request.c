#include "core/wire/role_request.h"

bool hm_role_request_unwrap(const struct hm_message *message, struct hm_role_call *out)
{
    if (message->kind == HM_MSG_role_call) {
        *out = message->role_call;
    }
    return message->kind == HM_MSG_role_call;
}

struct hm_answer hm_role_answer_bounded(struct hm_answer answer)
{
    return answer.data.size <= HM_ROLE_REQUEST_BYTES_MAX
               ? answer
               : (struct hm_answer){.status = HM_TOO_LARGE,
                                    .reason = hm_bytes_of_text("the role's response is too large")};
}
