#include "core/io/daemon/standby.h"

#include "core/io/control_socket/control_socket.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/wire/node_conditions.h"

#include <stdio.h>

struct hm_standby {
    struct hm_control_server *control;
    const struct hm_name *name;
    const char *why;
};

static struct hm_pair make_status_field(const char *key, const char *value)
{
    return (struct hm_pair){hm_bytes_of_text(key), hm_bytes_of_text(value)};
}

static void answer_request(struct hm_standby *standby, uint64_t connection,
                           struct hm_message *request)
{
    char verdict[512];
    HM_LOCAL(hm_buf, bytes);
    HM_LOCAL(hm_buf, conditions);
    hm_node_conditions_print(HM_NODE_LACKS_ADDRESS, &conditions);
    const struct hm_pair details[] = {
        make_status_field("name", standby->name->text),
        make_status_field("addr", "none"),
        make_status_field("phase", "waiting for an address"),
        make_status_field(HM_NODE_CONDITIONS_FIELD, hm_buf_text(&conditions)),
    };
    snprintf(verdict, sizeof verdict, "%s: %s", standby->name->text, standby->why);
    struct hm_message reply =
        HM_MSG(answer, .status = HM_NOT_READY, .reason = hm_bytes_of_text(verdict));
    if (request->kind == HM_MSG_status_query) {
        reply = HM_MSG(status_reply, .status = HM_NOT_READY, .verdict = hm_bytes_of_text(verdict),
                       .details = (struct hm_pair *)details, .details_count = HM_COUNT(details));
    }
    *hm_incoming_call_of(&reply) = *hm_incoming_call_of(request);
    hm_message_encode(&bytes, &reply);
    hm_control_reply(standby->control, connection, hm_buf_view(&bytes));
    hm_control_flush(standby->control);
}

static void on_message(void *context, uint64_t connection, const struct hm_control_peer *,
                       struct hm_bytes bytes)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    if (hm_message_decode_first(bytes, &arena, &message) == HM_OK &&
        hm_message_class(message.kind) == HM_CLASS_CONTROL) {
        answer_request(context, connection, &message);
    }
}

static void on_closed(void *, uint64_t)
{
}

struct hm_standby *hm_standby_new(uv_loop_t *loop, int fd, const struct hm_name *name,
                                  const char *why)
{
    struct hm_standby *standby = hm_alloc(1, sizeof *standby);
    const struct hm_control_events events = {standby, on_message, on_closed, NULL};
    standby->name = name;
    standby->why = why;
    standby->control = hm_control_adopt(loop, fd, &events);
    return standby;
}

void hm_standby_free(struct hm_standby *standby)
{
    if (standby) {
        hm_control_free(standby->control);
        hm_free(standby);
    }
}
