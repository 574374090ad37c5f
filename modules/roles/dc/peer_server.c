/* Handles requests and replies from other data centers (DCs). */
#include "modules/roles/dc/dc.h"

#include <stdio.h>

#define REQUEST_BYTES_MAX (64u << 10)

void hm_dc_reply_to_site(struct hm_module_ctx *ctx, uint64_t token, enum hm_status status,
                         struct hm_bytes reason)
{
    HM_LOCAL(hm_dc_draft, draft);
    struct hm_dc_reply reply = {.list = hm_dc_load(ctx, &draft)->list};
    HM_LOCAL(hm_buf, body);
    hm_dc_reply_encode(&reply, &body);
    hm_module_reply(ctx, token, &(struct hm_reply){status, reason, 0, hm_buf_view(&body)});
}

void hm_dc_reply_to_offers(struct hm_module_ctx *ctx, uint64_t token,
                           const struct hm_reply *written)
{
    HM_LOCAL(hm_dc_draft, draft);
    struct hm_bytes name = hm_name_bytes(&hm_dc_load(ctx, &draft)->name);
    hm_dc_reply_to_site(ctx, token, written->status,
                        written->status == HM_OK ? name : written->reason);
}

/* Returns true after rejecting a request for another DC. The rejection has no dc_reply. */
static bool refuse_misdirected(struct hm_module_ctx *ctx, uint64_t token,
                               const struct hm_dc_request *request)
{
    HM_LOCAL(hm_dc_draft, draft);
    if (hm_dc_is_addressee(hm_dc_load(ctx, &draft), request)) {
        return false;
    }
    hm_module_reply(ctx, token, &(struct hm_reply){.status = HM_WRONG_CLUSTER});
    return true;
}

void hm_dc_apply_peer_request(struct hm_module_ctx *ctx, uint64_t token, struct hm_bytes body)
{
    HM_LOCAL(hm_dc_draft, draft);
    struct hm_dc_record *own = hm_dc_load(ctx, &draft);
    struct hm_dc_request request;
    HM_LOCAL(hm_buf, why);
    enum hm_status status =
        hm_dc_request_decode(body, &draft.arena, &request) ? HM_OK : HM_BAD_BYTES;
    /* This DC may have joined a federation since the request arrived. */
    if (status == HM_OK && refuse_misdirected(ctx, token, &request)) {
        return;
    }
    if (status == HM_OK) {
        status = hm_dc_receive(own, &request, &draft.arena, &why);
        if (status == HM_OK && request.what == HM_DC_PROMISE) {
            own->deadline_ms = hm_wall_ms() + HM_DC_HOLD_MS;
        }
        if (status == HM_OK && (request.what == HM_DC_PROMISE ||
                                (request.what == HM_DC_RELEASE && !own->requester.size))) {
            draft.before = (struct hm_bytes){0};
        }
    }
    /* Write nothing after a rejection, because the write's result would replace the error. */
    uint64_t write = status == HM_OK ? hm_dc_save(ctx, &draft) : 0;
    if (write) {
        struct hm_dc_job *job = hm_dc_add_job(ctx, token, body);
        job->is_write = true;
        job->number = write;
    } else {
        hm_dc_reply_to_site(ctx, token, status, hm_buf_view(&why));
        if (status == HM_OK) { /* after the reply, so that replying needs no quorum */
            hm_dc_learn_addrs(own, &request.list, &request.from);
            (void)hm_dc_save(ctx, &draft);
        }
    }
}

void hm_dc_on_peer_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    struct hm_dc *dc = hm_module_state(ctx);
    HM_LOCAL(hm_arena, arena);
    struct hm_dc_request message;
    if (request->body.size > REQUEST_BYTES_MAX) { /* jobs keep a copy of the body */
        hm_dc_reply_to_site(ctx, request->token, HM_TOO_LARGE, (struct hm_bytes){0});
        return;
    }
    bool is_valid = hm_dc_request_decode(request->body, &arena, &message);
    if (is_valid && refuse_misdirected(ctx, request->token, &message)) {
        return;
    }
    for (size_t i = 0; is_valid && message.what == HM_DC_RELEASE && i < HM_DC_JOBS_MAX; i++) {
        struct hm_dc_job *job = &dc->jobs[i];
        if (job->is_used && job->kind == HM_DC_REACH && job->change == message.change) {
            job->is_used = false; /* otherwise a promise would follow the release */
            hm_dc_reply_to_site(ctx, job->token, HM_DENIED, (struct hm_bytes){0});
        }
    }
    if (is_valid && message.what == HM_DC_PROMISE && message.reach_count) {
        hm_dc_send_to_site(ctx, hm_dc_add_job(ctx, request->token, request->body),
                           &(struct hm_dc_record){.name = message.to, .change = message.change},
                           message.reach, HM_DC_REACH);
    } else {
        hm_dc_apply_peer_request(ctx, request->token, request->body);
    }
}

/* Describes a DC whose reply has this status and no dc_reply. */
static const char *describe_failure(enum hm_status status)
{
    switch ((int)status) {
    case HM_UNSEALED:
        return "lacks the dc role or has a different federation key";
    case HM_WRONG_CLUSTER:
        return "is not the data center that responds";
    default:
        return "does not respond";
    }
}

static void apply_peer_reply(struct hm_module_ctx *ctx, const struct hm_dc_job *job,
                             const struct hm_reply *reply, const struct hm_dc_list *list)
{
    struct hm_dc *dc = hm_module_state(ctx);
    struct hm_dc_peer *site = hm_dc_find_peer(dc, &job->to);
    char reason[512];
    bool is_remote_failure =
        reply->status == HM_UNREACHABLE; /* the remote DC failed a reachability check */
    snprintf(reason, sizeof reason, "%s%s%.*s", is_remote_failure ? job->to.text : "",
             is_remote_failure ? " reports that " : "", HM_TEXT(reply->reason));
    if (job->kind == HM_DC_REACH && reply->status == HM_WRONG_CLUSTER) {
        snprintf(reason, sizeof reason,
                 "the data center at %s is already in a federation, and is not named %s: check the "
                 "address, or run `hivemind dc leave` in that data center first",
                 HM_ADDR_TEXT(&job->addrs[job->at]), job->to.text);
    } else if (!list) {
        snprintf(reason, sizeof reason, "%s %s at %s", job->to.text,
                 describe_failure(reply->status), HM_ADDR_TEXT(&job->addrs[job->at]));
    }
    if (job->kind == HM_DC_REACH && list) {
        hm_dc_apply_peer_request(ctx, job->token, hm_buf_view(&job->incoming));
    } else if (job->kind == HM_DC_REACH) {
        hm_dc_reply_to_site(ctx, job->token, HM_UNREACHABLE, hm_bytes_of_text(reason));
    } else if (list) {
        HM_LOCAL(hm_dc_draft, draft);
        struct hm_dc_record *own = hm_dc_load(ctx, &draft);
        if (hm_dc_unreachable_ms(ctx, site)) {
            site->reachable_since = site->replied_at ? hm_module_now(ctx) : 0;
        }
        site->replied_at = hm_module_now(ctx);
        site->trip_ms = site->replied_at - job->sent;
        if (job->kind == HM_DC_COMPARE && job->change == own->list.number) {
            bool is_same = hm_dc_same_list(list, &own->list);
            if (is_same) {
                site->differs_since = 0;
            } else if (!site->differs_since) {
                site->differs_since = site->replied_at;
            }
            site->denies_membership = list->federation != own->list.federation;
            if (site->denies_membership) { /* the DC is in another federation: discard its offers */
                HM_LOCAL(hm_buf, nothing);
                hm_dc_offers_encode(&(struct hm_dc_offers){.from = job->to}, &nothing);
                hm_gips_store_offers(ctx, &own->list, hm_buf_view(&nothing));
            }
        }
        hm_dc_learn_addrs(own, list, &job->to);
        hm_dc_receive_reply(own, &job->to, list, &draft.arena);
        (void)hm_dc_save(ctx, &draft);
    }
    if (job->kind == HM_DC_PROMISE && reply->status == HM_OK) {
        hm_dc_vote(&dc->plan.votes, job->change, job->index);
    } else if (job->kind == HM_DC_PROMISE && job->change == dc->plan.votes.change &&
               !*dc->plan.refusal) { /* keep the first reason: aborting causes more */
        snprintf(dc->plan.refusal, sizeof dc->plan.refusal, "%s", reason);
        dc->plan.unreachable = list || reply->status == HM_UNSEALED ? (struct hm_name){0} : job->to;
    }
    if (job->kind == HM_DC_PROMISE) { /* after HM_DC_RELEASE this would resend the release */
        hm_dc_advance_change(ctx);
    }
}

/* Returns true if the confirmation of offers names a DC other than the destination. */
static bool is_foreign_confirmation(const struct hm_dc_job *job, const struct hm_reply *reply)
{
    return job->kind == HM_DC_OFFERS && reply->status == HM_OK && reply->reason.size &&
           !hm_bytes_equal(reply->reason, hm_name_bytes(&job->to));
}

void hm_dc_on_peer_reply(struct hm_module_ctx *ctx, uint64_t number, const struct hm_reply *reply)
{
    struct hm_dc *dc = hm_module_state(ctx);
    struct hm_dc_job *job = hm_dc_find_job(dc, false, number);
    if (!job) {
        return;
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_dc_reply decoded;
    const struct hm_reply misdirected = {.status = HM_WRONG_CLUSTER};
    if (is_foreign_confirmation(job, reply)) {
        reply = &misdirected;
    }
    bool has_valid_reply = hm_dc_reply_decode(reply->body, &arena, &decoded);
    if (job->kind == HM_DC_OFFERS) {
        has_valid_reply = has_valid_reply && reply->status == HM_OK;
        hm_dc_find_peer(dc, &job->to)->confirmed = has_valid_reply ? job->change : 0;
    }
    if (!has_valid_reply) {
        struct hm_dc_peer *site = hm_dc_find_peer(dc, &job->to);
        uint32_t count = hm_max(job->addrs_count, 1u);
        if (job->kind == HM_DC_OFFERS) {
            site->offers_skip = (job->at + 1 + count - site->at % count) % count;
        } else if (site->at % count ==
                   job->at) { /* otherwise another request has already advanced `site->at` */
            site->at = job->at + 1;
        }
        if (reply->status == HM_UNSEALED) {
            site->key_rejected_at = hm_module_now(ctx);
        }
        if (reply->status == HM_WRONG_CLUSTER) {
            site->misdirected_at = hm_module_now(ctx);
            site->wrong_addr = job->addrs[job->at];
        }
    }
    if (!has_valid_reply && ++job->attempts < job->addrs_count) {
        hm_dc_send_job(ctx, job);
    } else {
        HM_LOCAL(hm_dc_job, done);
        done = *job;
        *job = (struct hm_dc_job){0};
        apply_peer_reply(ctx, &done, reply, has_valid_reply ? &decoded.list : NULL);
    }
}
