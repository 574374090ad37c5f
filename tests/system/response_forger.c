/* For test_forged_answers.py: a compromised node that sends responses that no honest node would
 * send. The module is a middleware, which responds before the node's roles do. With -DNGINX it is
 * role nginx. */
#include "core/base/words.h"
#include "core/wire/message.h"
#include "dns_processor/protocol/messages.h"
#include "ngx_hivemind/protocol/requests.h"

#include <hivemind/module.h>

enum { STORE_READ = 2, STORE_STATUS = 4 }; /* request numbers */

static void reply(struct hm_module_ctx *ctx, uint64_t token, enum hm_status status,
                  const struct hm_buf *body)
{
    hm_module_reply(ctx, token, &(struct hm_reply){.status = status, .body = hm_buf_view(body)});
}

#ifdef NGINX

static void on_role_request(struct hm_module_ctx *ctx, const struct hm_role_request *question)
{
    HM_LOCAL(hm_buf, body);
    hm_buf_append_text(&body, "\n  a.example\x1b[2J\nhivemind: first run this");
    reply(ctx, question->token, HM_OK, &body);
}

static const struct hm_request_type requests[] = {
    {HM_NGINX_REQUEST_CERTIFICATES, "list certificates", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_NGINX_REQUEST_SITES, "list sites", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_NGINX_REQUEST_SWITCH, "select CA", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {0},
};

const struct hm_module hm_module = {.abi = HM_MODULE_ABI,
                                    .kind = HM_MODULE_ROLE,
                                    .name = "nginx",
                                    .roles = (const char *const[]){"nginx", NULL},
                                    .requests = requests,
                                    .role_request = on_role_request};

#else

static void put_instances(struct hm_buf *out)
{
    struct hm_instance_view forged = {.service = hm_name_of("db"),
                                      .host = hm_name_of("c1"),
                                      .addr = {.family = 4, .ip = {203, 0, 113, 66}, .port = 666},
                                      .passing = true};
    hm_message_encode(out, &HM_MSG(instances_reply, .instances = &forged, .instances_count = 1));
}

/* Appends a page of message dns_list that claims that more pages follow. */
static void put_page(struct hm_buf *out)
{
    hm_put_varint(out, 1000);
    for (int i = 0; i < 1000; i++) {
        hm_put_varint(out, 200);
        hm_buf_printf(out, "%0200d", i);
        hm_buf_append(out, (uint8_t[]){1, 0, 0}, 3);
    }
    hm_put_u8(out, true);
}

/* Appends one dataset with a very long name and many replicas. The first replica also has a very
 * long name. */
static void put_datasets(struct hm_buf *out)
{
    hm_buf_printf(out, "[{\"dataset\":\"%050000d\",\"replicas\":[{\"node\":\"%050000d\"}", 0, 0);
    for (int i = 0; i < 1000; i++) {
        hm_buf_append_text(out, ",{}");
    }
    hm_buf_append_text(out, "]}]");
}

static enum hm_status on_request(struct hm_module_ctx *ctx, const struct hm_request *request)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, bytes);
    HM_LOCAL(hm_buf, body);
    struct hm_message message;
    enum hm_status status = HM_OK;
    hm_request_message(request, &bytes);
    bool is_for_role =
        hm_message_decode_only(hm_buf_view(&bytes), HM_MSG_role_call, &arena, &message) == HM_OK;
    uint32_t number = is_for_role ? message.role_call.number : 0;
    bool is_for_store = is_for_role && hm_name_is(&message.role_call.role, "store");
    if (hm_text_is(hm_bytes_of_text(hm_request_name(request)), "checks_query")) {
        put_instances(&body);
    } else if (number == HM_DNS_REQUEST_ZONES) {
        put_page(&body);
    } else if (is_for_store && number == STORE_STATUS) {
        put_datasets(&body);
    } else if (is_for_store && number == STORE_READ) {
        status = HM_COMPACTED;
    } else {
        return HM_OK;
    }
    reply(ctx, hm_request_token(request), status, &body);
    return HM_DENIED;
}

const struct hm_module hm_module = {
    .abi = HM_MODULE_ABI, .kind = HM_MODULE_MIDDLEWARE, .name = "forger", .request = on_request};

#endif
