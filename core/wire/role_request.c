#include "core/wire/role_request.h"

#define DNS "dns"

bool hm_role_request_unwrap(const struct hm_message *message, struct hm_role_ask *out)
{
    if (message->kind == HM_MSG_role_ask) {
        *out = message->role_ask;
    }
    return message->kind == HM_MSG_role_ask;
}

bool hm_role_request_is_for_secret(const struct hm_role_ask *ask)
{
    return (hm_name_is(&ask->role, DNS) && ask->number == HM_ROLE_ASK_DNS_SECRET) ||
           (hm_name_is(&ask->role, HM_NGINX_ROLE) && ask->number == HM_NGINX_ASK_SECRET);
}

bool hm_role_request_is_between_nodes(const struct hm_role_ask *ask)
{
    uint32_t of_store =
        hm_name_is(&ask->role, HM_STORE_ROLE) ? ask->number % HM_STORE_ASK_FOR_HOST : 0;
    return hm_role_request_is_for_secret(ask) || hm_name_is(&ask->role, "host") ||
           (hm_name_is(&ask->role, DNS) && ask->number == HM_ROLE_ASK_PROVE) ||
           of_store == HM_STORE_ASK_PUSH || of_store == HM_STORE_ASK_PULL;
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
