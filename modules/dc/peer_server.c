/* Handles requests and replies from other data centers (DCs). */
#include "core/io/clock.h"
#include "modules/dc/dc.h"

#include <stdio.h>

#define QUESTION_BYTES_MAX (64u << 10)

void hm_dc_answer_site(struct hm_module_ctx *ctx, uint64_t token, enum hm_status status,
                       struct hm_bytes reason)
{
    HM_LOCAL(hm_dc_draft, draft);
    struct hm_message answer = HM_MSG(dc_answer, .list = hm_dc_load(ctx, &draft)->list);
    HM_LOCAL(hm_buf, body);
    hm_message_encode(&body, &answer);
    hm_module_reply(ctx, token, &(struct hm_reply){status, reason, 0, hm_buf_view(&body)});
}

void hm_dc_take_question(struct hm_module_ctx *ctx, uint64_t token, struct hm_bytes body)
{
    HM_LOCAL(hm_dc_draft, draft);
    struct hm_dc_record *own = hm_dc_load(ctx, &draft);
    struct hm_message ask;
    HM_LOCAL(hm_buf, why);
    enum hm_status status = hm_message_decode_only(body, HM_MSG_dc_ask, &draft.arena, &ask);
    if (status == HM_OK) {
        status = hm_dc_receive(own, &ask.dc_ask, &draft.arena, &why);
        if (status == HM_OK && ask.dc_ask.what == HM_DC_PROMISE) {
            own->deadline_ms = hm_wall_ms() + HM_DC_HOLD_MS;
        }
        if (status == HM_OK && (ask.dc_ask.what == HM_DC_PROMISE ||
                                (ask.dc_ask.what == HM_DC_RELEASE && !own->asker.size))) {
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
        hm_dc_answer_site(ctx, token, status, hm_buf_view(&why));
        if (status == HM_OK) { /* after the reply, so that replying needs no quorum */
            hm_dc_learn_addrs(own, &ask.dc_ask.list, &ask.dc_ask.from);
            (void)hm_dc_save(ctx, &draft);
        }
    }
}

void hm_dc_on_question(struct hm_module_ctx *ctx, const struct hm_role_request *question)
{
    struct hm_dc *dc = hm_module_state(ctx);
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    const struct hm_dc_ask *ask = &message.dc_ask;
    if (question->body.size > QUESTION_BYTES_MAX) { /* jobs keep a copy of the body */
        hm_dc_answer_site(ctx, question->token, HM_TOO_LARGE, (struct hm_bytes){0});
        return;
    }
    bool is_ask = hm_message_decode_only(question->body, HM_MSG_dc_ask, &arena, &message) == HM_OK;
    for (size_t i = 0; is_ask && ask->what == HM_DC_RELEASE && i < HM_DC_JOBS_MAX; i++) {
        struct hm_dc_job *job = &dc->jobs[i];
        if (job->is_used && job->what == HM_DC_REACH && job->change == ask->change) {
            job->is_used = false; /* otherwise a promise would follow the release */
            hm_dc_answer_site(ctx, job->token, HM_DENIED, (struct hm_bytes){0});
        }
    }
    if (is_ask && ask->what == HM_DC_PROMISE && ask->reach_count) {
        hm_dc_ask_site(ctx, hm_dc_add_job(ctx, question->token, question->body),
                       &(struct hm_dc_record){.name = ask->to, .change = ask->change}, ask->reach,
                       HM_DC_REACH);
    } else {
        hm_dc_take_question(ctx, question->token, question->body);
    }
}

static void take_answer(struct hm_module_ctx *ctx, const struct hm_dc_job *job,
                        const struct hm_reply *answer, const struct hm_dc_list *list)
{
    struct hm_dc *dc = hm_module_state(ctx);
    struct hm_dc_seen *site = hm_dc_find_seen(dc, &job->to);
    char reason[512];
    bool is_seen_there =
        answer->status == HM_UNREACHABLE; /* the remote DC failed a reachability check */
    snprintf(reason, sizeof reason, "%s%s%.*s", is_seen_there ? job->to.text : "",
             is_seen_there ? " reports that " : "", HM_TEXT(answer->reason));
    if (!list) {
        snprintf(reason, sizeof reason, "%s %s at %s", job->to.text,
                 answer->status == HM_UNSEALED
                     ? "lacks the dc role or has a different federation key"
                     : "does not respond",
                 HM_ADDR_TEXT(&job->addrs[job->at]));
    }
    if (job->what == HM_DC_REACH && list) {
        hm_dc_take_question(ctx, job->token, hm_buf_view(&job->heard));
    } else if (job->what == HM_DC_REACH) {
        hm_dc_answer_site(ctx, job->token, HM_UNREACHABLE, hm_bytes_of_text(reason));
    } else if (list) {
        HM_LOCAL(hm_dc_draft, draft);
        struct hm_dc_record *own = hm_dc_load(ctx, &draft);
        if (hm_dc_silent_ms(ctx, site)) {
            site->back = site->answered ? hm_module_now(ctx) : 0;
        }
        site->answered = hm_module_now(ctx);
        site->trip_ms = site->answered - job->sent;
        if (job->what == HM_DC_COMPARE && job->change == own->list.number) {
            bool is_same = hm_dc_same_list(list, &own->list);
            site->differs = is_same ? 0 : site->differs ? site->differs : site->answered;
            site->elsewhere = list->federation != own->list.federation;
            if (site->elsewhere) { /* discard its offers */
                char nothing[HM_NAME_MAX + 2];
                snprintf(nothing, sizeof nothing, "%s ", job->to.text);
                hm_gips_take(ctx, &own->list, hm_bytes_of_text(nothing));
            }
        }
        hm_dc_learn_addrs(own, list, &job->to);
        hm_dc_receive_answer(own, &job->to, list, &draft.arena);
        (void)hm_dc_save(ctx, &draft);
    }
    if (job->what == HM_DC_PROMISE && answer->status == HM_OK) {
        hm_dc_vote(&dc->plan.votes, job->change, job->place);
    } else if (job->what == HM_DC_PROMISE && job->change == dc->plan.votes.change &&
               !*dc->plan.refusal) { /* keep the first reason: aborting causes more */
        snprintf(dc->plan.refusal, sizeof dc->plan.refusal, "%s", reason);
        dc->plan.silent = list || answer->status == HM_UNSEALED ? (struct hm_name){0} : job->to;
    }
    if (job->what == HM_DC_PROMISE) { /* after HM_DC_RELEASE this would resend the release */
        hm_dc_continue(ctx);
    }
}

void hm_dc_on_answered(struct hm_module_ctx *ctx, uint64_t number, const struct hm_reply *answer)
{
    struct hm_dc_job *job = hm_dc_find_job(hm_module_state(ctx), false, number);
    HM_LOCAL(hm_arena, arena);
    struct hm_message said;
    bool is_answer = hm_message_decode_only(answer->body, HM_MSG_dc_answer, &arena, &said) == HM_OK;
    if (job && job->what == HM_DC_OFFERS) {
        is_answer = is_answer && answer->status == HM_OK;
        hm_dc_find_seen(hm_module_state(ctx), &job->to)->confirmed = is_answer ? job->change : 0;
    }
    if (job && !is_answer) {
        struct hm_dc_seen *site = hm_dc_find_seen(hm_module_state(ctx), &job->to);
        uint32_t count = hm_max(job->addrs_count, 1u);
        if (job->what == HM_DC_OFFERS) {
            site->offers_skip = (job->at + 1 + count - site->at % count) % count;
        } else if (site->at % count ==
                   job->at) { /* otherwise another request has already advanced it */
            site->at = job->at + 1;
        }
        site->unsealed = answer->status == HM_UNSEALED ? hm_module_now(ctx) : site->unsealed;
    }
    if (job && !is_answer && ++job->attempts < job->addrs_count) {
        hm_dc_send_question(ctx, job);
    } else if (job) {
        HM_LOCAL(hm_dc_job, done);
        done = *job;
        *job = (struct hm_dc_job){0};
        take_answer(ctx, &done, answer, is_answer ? &said.dc_answer.list : NULL);
    }
}
