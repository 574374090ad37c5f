#include "modules/roles/store/cli/cli_requests.h"
#include "modules/roles/store/json_format.h"
#include "modules/roles/store/limits.h"

#include <hivemind/base.h>
#include <hivemind/module.h>

static int encode_request(struct hm_cli *cli, const struct hm_store_message *message,
                          struct hm_buf *body)
{
    HM_LOCAL(hm_arena, arena);
    if (message) {
        hm_store_encode(body, message);
        if (hm_store_decode(hm_buf_view(body), message->kind, &arena,
                            &(struct hm_store_message){}) != HM_OK) {
            return hm_cli_error(cli, HM_TOO_LARGE,
                                "invalid request: a key is limited to %u bytes and must not "
                                "contain a NUL byte; other text is limited to %u bytes",
                                HM_ROW_KEY_BYTES_MAX, HM_WIRE_TEXT_BYTES_MAX);
        }
    }
    if (body->size > HM_MODULE_REQUEST_BYTES_MAX) { /* the node may close the connection */
        return hm_cli_error(cli, HM_TOO_LARGE,
                            "the request has %zu bytes, but a row is limited to %u bytes",
                            body->size, HM_ROW_BYTES_MAX);
    }
    return 0;
}

int hm_store_request(struct hm_cli *cli, uint32_t number, const struct hm_store_message *message,
                     uint32_t wait_ms, struct hm_cli_reply *reply)
{
    HM_LOCAL(hm_buf, body);
    *reply = (struct hm_cli_reply){.status = HM_TOO_LARGE};
    int code = encode_request(cli, message, &body);
    return code ? code : hm_cli_request(cli, number, body.data, body.size, wait_ms, reply);
}

int hm_store_request_json(struct hm_cli *cli, uint32_t number,
                          const struct hm_store_message *message, uint32_t wait_ms,
                          bool prints_result, json_t **json)
{
    struct hm_cli_reply answer;
    int code = hm_store_request(cli, number, message, wait_ms, &answer);
    if (code == 0 &&
        (!(*json = json_loadb((const char *)answer.body, answer.size, 0, nullptr)) ||
         (prints_result && !hm_cli_json_value(cli, nullptr, answer.body, answer.size)))) {
        code = hm_cli_error(cli, HM_BAD_BYTES, "the node's response is not valid JSON");
    }
    return code;
}

int hm_store_try_request(struct hm_cli *cli, uint32_t number,
                         const struct hm_store_message *message, uint32_t wait_ms,
                         struct hm_cli_reply *reply, json_t **json)
{
    HM_LOCAL(hm_buf, body);
    *reply = (struct hm_cli_reply){.status = HM_TOO_LARGE, .reason = ""};
    if (json) {
        *json = nullptr;
    }
    int code = encode_request(cli, message, &body);
    if (code == 0) {
        code = hm_cli_try_request(cli, number, body.data, body.size, wait_ms, reply);
    }
    if (code == 0 && reply->status == HM_OK && json) {
        *json = json_loadb((const char *)reply->body, reply->size, 0, nullptr);
        if (!*json) {
            reply->status = HM_BAD_BYTES;
        }
    }
    return code;
}

const char *hm_store_refusal_text(const struct hm_cli_reply *reply)
{
    return *reply->reason ? reply->reason : hm_status_text(reply->status);
}

void hm_store_print_json(struct hm_cli *cli, const json_t *json)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_bytes text = hm_store_json_text(json, &arena);
    hm_cli_json_value(cli, NULL, text.data, text.size);
}

struct hm_name hm_store_dataset_argument(const struct hm_cli *cli)
{
    struct hm_name name = {0};
    const char *word = hm_cli_arg(cli, 0);
    (void)!hm_name_set(&name, word, strlen(word));
    return name;
}
