#include "modules/sites/traffic/traffic_collector.h"

#include "core/node/runtime/node_permissions.h"
#include "core/wire/traffic_requests.h"
#include "modules/sites/traffic/traffic_json.h"

#include <stdlib.h>

#define READERS_MAX 256u
/* How long a reader waits for a free round. */
#define QUEUE_MS_MAX 2500u
#define BUSY_TEXT    "too many requests for traffic figures: try again in a second"
/* A silent nginx must not delay the list of problems, or other alerts. After the first time, a
 * reader of the errors gets the previous result, unless that result is older than the second time.
 */
#define ERRORS_WAIT_MS    100u
#define ERRORS_AGE_MS_MAX 20000u

struct hm_traffic_reader {
    uint64_t token;
    struct hm_name service;               /* in lower case; empty: all services */
    const struct hm_traffic_round *round; /* NULL: all rounds are in use */
    uint32_t limit;                       /* 0: the request is HM_TRAFFIC_REQUEST_ERRORS */
    hm_ms until; /* the end of the wait for a free round, or for new errors; may be HM_NEVER */
};

static void refuse_request(struct hm_module_ctx *ctx, uint64_t token, enum hm_status status,
                           const char *reason)
{
    hm_module_reply(ctx, token,
                    &(struct hm_reply){.status = status, .reason = hm_bytes_of_text(reason)});
}

/* Replaces the content of `out`, and frees `json`. */
static void serialize_json(json_t *json, struct hm_buf *out)
{
    HM_AUTO_FREE char *text = json_dumps(json, JSON_COMPACT | JSON_REAL_PRECISION(6));
    json_decref(json);
    hm_buf_set(out, hm_bytes_of_text(text));
}

/* Replies with an error if it returns false. The role http checks the tokens of its clients. */
static bool authorize_figures(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    const struct hm_module_member *sender = hm_module_find_member(ctx, &request->from);
    HM_LOCAL(hm_buf, advice); /* discarded: it suggests a privilege that also permits changes */
    if (sender && hm_module_member_has_role(sender, "http")) {
        return true;
    }
    if (!hm_permissions_command(ctx->node, &request->from, request->role, &advice)) {
        refuse_request(ctx, request->token, HM_DENIED,
                       "traffic figures require a node with the role control, dns or http: run the "
                       "command on such a node, or use the web UI");
        return false;
    }
    return hm_module_authorize_command(ctx, request);
}

static bool parse_request(struct hm_bytes body, uint32_t *limit, struct hm_name *service)
{
    struct hm_name number;
    if (!hm_text_name(&body, &number) ||
        (body.size && !(hm_text_name(&body, service) && hm_name_is_service(service)))) {
        return false;
    }
    *service = hm_name_lower(service);
    *limit = (uint32_t)hm_min((uint64_t)strtoull(number.text, NULL, 10), HM_TRAFFIC_LIMIT_MAX);
    return *limit > 0;
}

/* Returns the current or a new round for a service, or NULL if all rounds are in use. */
static struct hm_traffic_round *join_round(struct hm_traffic_collector *collector,
                                           const struct hm_module_ctx *ctx,
                                           const struct hm_name *service)
{
    struct hm_traffic_round *first = collector->rounds + (service->size ? 1 : 0);
    size_t count = service->size ? HM_COUNT(collector->rounds) - 1 : 1;
    struct hm_traffic_round *round = HM_FIND(
        first, count, one, one->phase != HM_ROUND_UNUSED && hm_name_equal(&one->service, service));
    if (!round && (round = HM_FIND(first, count, one, one->phase == HM_ROUND_UNUSED))) {
        hm_traffic_round_init(round, ctx, service);
    }
    return round;
}

void hm_traffic_collector_on_request(struct hm_traffic_collector *collector,
                                     struct hm_module_ctx *ctx,
                                     const struct hm_role_request *request)
{
    hm_ms now = hm_module_now(ctx);
    struct hm_traffic_reader reader = {.token = request->token, .until = HM_NEVER};
    if (!hm_module_has_state(ctx)) {
        refuse_request(ctx, request->token, HM_NO_QUORUM,
                       "cannot collect the traffic: this control node has not reached a quorum "
                       "since it started. See `hivemind control status`");
        return;
    }
    if (request->number == HM_TRAFFIC_REQUEST_ERRORS) {
        reader.until = now < collector->errors_until ? now + ERRORS_WAIT_MS : HM_NEVER;
    } else if (!authorize_figures(ctx, request)) {
        return;
    } else if (!parse_request(request->body, &reader.limit, &reader.service)) {
        refuse_request(ctx, request->token, HM_BAD_ARGUMENT,
                       "invalid request: expected a limit and an optional service name");
        return;
    }
    if (collector->reader_count == READERS_MAX) {
        refuse_request(ctx, request->token, HM_BUSY, BUSY_TEXT);
        return;
    }
    reader.round = join_round(collector, ctx, &reader.service);
    if (!reader.round) {
        reader.until = now + QUEUE_MS_MAX;
    }
    HM_APPEND(collector->readers, collector->reader_count) = reader;
    hm_module_wake(ctx, now);
}

void hm_traffic_collector_on_reply(struct hm_traffic_collector *collector,
                                   struct hm_module_ctx *ctx, uint64_t id,
                                   const struct hm_reply *reply)
{
    HM_EACH(collector->rounds, HM_COUNT(collector->rounds), round) {
        if (hm_traffic_round_take_reply(round, id, reply, hm_module_now(ctx))) {
            hm_module_wake(ctx, hm_module_now(ctx) + 1);
        }
    }
}

static void reply_figures(struct hm_module_ctx *ctx, const struct hm_traffic_reader *reader)
{
    HM_LOCAL(hm_buf, text);
    json_t *json = hm_traffic_describe_figures(ctx, reader->round, reader->limit);
    if (json) {
        serialize_json(json, &text);
        hm_module_reply(ctx, reader->token, &(struct hm_reply){.body = hm_buf_view(&text)});
    } else {
        hm_buf_printf(&text,
                      "service %s not found: no host announces it, and no nginx reports requests "
                      "for it. To list all services, run `hivemind services`",
                      reader->round->service.text);
        refuse_request(ctx, reader->token, HM_NOT_FOUND, hm_buf_text(&text));
    }
}

/* Answers at most one reader, because a long list takes milliseconds. Returns the time of the next
 * answer. */
static hm_ms answer_reader(struct hm_traffic_collector *collector, struct hm_module_ctx *ctx)
{
    hm_ms now = hm_module_now(ctx), next = HM_NEVER;
    for (size_t i = 0; i < collector->reader_count; i++) {
        struct hm_traffic_reader reader = collector->readers[i];
        bool has_result = reader.round && reader.round->phase == HM_ROUND_FINISHED;
        if (!has_result && now < reader.until) {
            next = hm_min(next, reader.until);
            continue;
        }
        HM_REMOVE(collector->readers, collector->reader_count, i, 1);
        if (!reader.round) {
            refuse_request(ctx, reader.token, HM_BUSY, BUSY_TEXT);
        } else if (reader.limit) {
            reply_figures(ctx, &reader);
        } else {
            hm_module_reply(ctx, reader.token,
                            &(struct hm_reply){.body = hm_buf_view(&collector->errors)});
        }
        return now + 1;
    }
    return next;
}

/* Returns the time at which the round must be advanced again. */
static hm_ms advance_round(struct hm_traffic_collector *collector, struct hm_module_ctx *ctx,
                           struct hm_traffic_round *round)
{
    hm_ms now = hm_module_now(ctx);
    if (round->phase == HM_ROUND_FINISHED && now >= round->until) {
        struct hm_name service = round->service;
        hm_traffic_round_fini(round);
        if (HM_FIND(collector->readers, collector->reader_count, reader, reader->round == round)) {
            hm_traffic_round_init(round, ctx, &service);
        }
    }
    if (round->phase != HM_ROUND_COLLECTING) {
        return round->phase == HM_ROUND_FINISHED ? round->until : HM_NEVER;
    }
    hm_ms next = hm_traffic_round_step(round, ctx);
    if (round->phase == HM_ROUND_FINISHED && round->service.size == 0) {
        serialize_json(hm_traffic_describe_errors(ctx, round), &collector->errors);
        collector->errors_until = now + ERRORS_AGE_MS_MAX;
    }
    return next;
}

/* Gives free rounds to the readers that have none. Returns the time of the rounds' first step. */
static hm_ms admit_readers(struct hm_traffic_collector *collector, const struct hm_module_ctx *ctx)
{
    hm_ms next = HM_NEVER;
    HM_EACH(collector->readers, collector->reader_count, reader) {
        if (!reader->round && (reader->round = join_round(collector, ctx, &reader->service))) {
            reader->until = HM_NEVER;
            next = hm_module_now(ctx) + 1;
        }
    }
    return next;
}

hm_ms hm_traffic_collector_tick(struct hm_traffic_collector *collector, struct hm_module_ctx *ctx)
{
    hm_ms next = HM_NEVER;
    HM_EACH(collector->rounds, HM_COUNT(collector->rounds), round) {
        next = hm_min(next, advance_round(collector, ctx, round));
    }
    next = hm_min(next, admit_readers(collector, ctx));
    return hm_min(next, answer_reader(collector, ctx));
}

void hm_traffic_collector_fini(struct hm_traffic_collector *collector)
{
    HM_EACH(collector->rounds, HM_COUNT(collector->rounds), round) {
        hm_traffic_round_fini(round);
    }
    hm_free(collector->readers);
    hm_buf_fini(&collector->errors);
}
