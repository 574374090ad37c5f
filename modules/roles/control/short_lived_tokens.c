#include "modules/roles/control/short_lived_tokens.h"

#include "core/wire/message.h"

#include <hivemind/records.h>

static bool is_short_lived(const struct hm_module_record *record)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    const struct hm_token_terms *terms = &message.token_record.terms;
    return hm_message_decode_only(record->value, HM_MSG_token_record, &arena, &message) == HM_OK &&
           terms->until_ms <= terms->issued_ms + HM_TOKEN_WARNING_MS;
}

void hm_short_lived_tokens_on_request(struct hm_module_ctx *ctx,
                                      const struct hm_role_request *request)
{
    HM_LOCAL(hm_buf, ids);
    const struct hm_module_record *record;
    hm_put_u8(&ids, '{');
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, HM_SCOPE_TOKENS, &cursor));) {
        if (is_short_lived(record)) {
            hm_buf_printf(&ids, "%s\"%.*s\":true", ids.size > 1 ? "," : "", HM_TEXT(record->key));
        }
    }
    hm_put_u8(&ids, '}');
    hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&ids)});
}
