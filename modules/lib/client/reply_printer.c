#include "modules/lib/client/reply_printer.h"

#include "core/base/utf8.h"
#include "modules/lib/output/show.h"

#include <stdio.h>

static void print_reply_as_json(const struct hm_message *reply)
{
    HM_LOCAL(hm_buf, json);
    HM_LOCAL(hm_buf, text);
    hm_show_print_json(reply, &(struct hm_json_printer){.out = &json, .is_indented = true});
    hm_utf8_show_json(&text, hm_buf_view(&json));
    hm_put_u8(&text, '\n');
    fwrite(text.data, 1, text.size, stdout);
}

void hm_print_reply(const struct hm_invocation *invocation, const struct hm_message *reply)
{
    HM_LOCAL(hm_text_table, table);
    if (invocation->options.json) {
        print_reply_as_json(reply);
    } else {
        hm_show_table(reply, &table);
        hm_text_table_print(&table);
    }
}

int hm_client_show(struct hm_invocation *invocation, const struct hm_message *request,
                   uint32_t wait_ms, enum hm_message_kind want)
{
    struct hm_message reply;
    int code = hm_client_answer(&invocation->client, request, wait_ms, want, &reply);
    if (code == EXIT_OK) {
        hm_print_reply(invocation, &reply);
    }
    return code;
}
