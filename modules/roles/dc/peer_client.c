/* Sends requests to other data centers (DCs). */
#include "modules/roles/dc/dc.h"

/* Timeout of a request to another DC: six round trips of one second each. */
#define REQUEST_MS 6000u

void hm_dc_job_fini(struct hm_dc_job *job)
{
    hm_buf_fini(&job->incoming);
    hm_buf_fini(&job->outgoing);
}

struct hm_dc_job *hm_dc_add_job(struct hm_module_ctx *ctx, uint64_t token, struct hm_bytes incoming)
{
    struct hm_dc *dc = hm_module_state(ctx);
    size_t i = 0;
    while (i < HM_DC_JOBS_MAX - 1 && dc->jobs[i].is_used) {
        i++;
    }
    struct hm_dc_job *job = &dc->jobs[i]; /* if the table is full, evict the last job */
    hm_dc_job_fini(job);
    *job = (struct hm_dc_job){.is_used = true, .token = token};
    hm_buf_append(&job->incoming, incoming.data, incoming.size);
    return job;
}

struct hm_dc_job *hm_dc_find_job(struct hm_dc *dc, bool is_write, uint64_t number)
{
    return HM_FIND(dc->jobs, HM_DC_JOBS_MAX, job,
                   job->is_used && job->is_write == is_write && job->number == number);
}

/* Remote DCs can introduce any number of names. A new name takes a free slot, or evicts the name
 * that has been off the member list the longest. The table is twice the size of the list. */
struct hm_dc_peer *hm_dc_find_peer(struct hm_dc *dc, const struct hm_name *name)
{
    struct hm_dc_peer *index = dc->sites;
    HM_EACH(dc->sites, HM_DC_PEERS_MAX, site) {
        if (site->name.size == 0 || hm_name_equal(&site->name, name)) {
            index = site;
            break;
        }
        if (site->listed_at < index->listed_at) {
            index = site;
        }
    }
    if (!hm_name_equal(&index->name, name)) {
        *index = (struct hm_dc_peer){.name = *name};
    }
    return index;
}

void hm_dc_send_job(struct hm_module_ctx *ctx, struct hm_dc_job *job)
{
    struct hm_dc *dc = hm_module_state(ctx);
    struct hm_dc_peer *seen = hm_dc_find_peer(dc, &job->to);
    struct hm_bytes body = hm_buf_view(&job->outgoing);
    if (job->kind == HM_DC_OFFERS) { /* each attempt sends the current offers */
        body = hm_buf_view(&dc->gips.offers);
        job->change = hm_hash(0, body);
        seen->confirmed = 0;
    }
    const struct hm_outgoing_request request = {
        .role = "dc",
        .number = job->kind == HM_DC_OFFERS ? HM_DC_OFFERS : HM_DC_PEER_REQUEST,
        .body = body,
        .timeout_ms = job->kind == HM_DC_REACH /* must finish before the requester times out */
                          ? (REQUEST_MS - HM_DC_TICK_MS) / hm_max(job->addrs_count, 1u)
                          : REQUEST_MS};
    job->sent = hm_module_now(ctx);
    job->at = (seen->at + (job->kind == HM_DC_OFFERS ? seen->offers_skip : 0)) %
              hm_max(job->addrs_count, 1u);
    /* Without an address, the request would go to this node and be treated as a local command. */
    job->is_used =
        !hm_addr_is_none(&job->addrs[job->at]) &&
        hm_module_request_cluster(ctx, &job->addrs[job->at], &request, &job->number) == HM_OK;
}

void hm_dc_send_to_site(struct hm_module_ctx *ctx, struct hm_dc_job *job,
                        const struct hm_dc_record *own, const struct hm_dc_site *site, uint8_t what)
{
    struct hm_dc_request request = {.what = what,
                                    .from = own->name,
                                    .to = site->name,
                                    .change = own->change,
                                    .list = own->list};
    const struct hm_dc_site *added =
        what == HM_DC_PROMISE ? hm_dc_approver(own, own->list.sites_count) : NULL;
    /* A forged member list may lack this DC. */
    uint32_t index = hm_dc_index_of(&own->list, &own->name);
    /* The members must be able to reach the new DC, and the new DC must reach the requester. */
    if (added && index < own->list.sites_count) {
        request.reach = (struct hm_dc_site *)(added == site ? &own->list.sites[index] : added);
        request.reach_count = 1;
    }
    if (what != HM_DC_OFFERS) {
        hm_dc_request_encode(&request, &job->outgoing);
    }
    job->to = site->name;
    job->kind = what;
    job->change = what == HM_DC_COMPARE ? own->list.number : own->change;
    job->addrs_count = site->addrs_count;
    for (uint32_t i = 0; i < site->addrs_count; i++) {
        job->addrs[i] = site->addrs[i];
    }
    hm_dc_send_job(ctx, job);
}

void hm_dc_send_to_approvers(struct hm_module_ctx *ctx, const struct hm_dc_record *own,
                             enum hm_dc_request_kind what, uint64_t indexes)
{
    for (uint32_t i = 0; i <= own->list.sites_count; i++) {
        const struct hm_dc_site *site = indexes >> i & 1 ? hm_dc_approver(own, i) : NULL;
        if (site) {
            struct hm_dc_job *job = hm_dc_add_job(ctx, 0, (struct hm_bytes){0});
            job->index = i;
            hm_dc_send_to_site(ctx, job, own, site, (uint8_t)what);
        }
    }
}

void hm_dc_send_to_all(struct hm_module_ctx *ctx, const struct hm_dc_record *own, uint8_t what)
{
    struct hm_dc *dc = hm_module_state(ctx);
    HM_EACH(own->list.sites, own->list.sites_count, site) {
        if (!hm_name_equal(&site->name, &own->name)) {
            struct hm_dc_peer *seen = hm_dc_find_peer(dc, &site->name);
            seen->listed_at = hm_module_now(ctx);
            if (!seen->since) {
                seen->since = seen->listed_at;
            }
            /* Try the next address if a request from the previous comparison is still
             * unanswered. */
            for (size_t k = 0; k < HM_DC_JOBS_MAX && what == HM_DC_COMPARE; k++) {
                const struct hm_dc_job *job = &dc->jobs[k];
                bool is_unanswered = hm_name_equal(&job->to, &site->name) && job->is_used &&
                                     job->kind != HM_DC_OFFERS;
                if (is_unanswered && job->at == seen->at % hm_max(site->addrs_count, 1u)) {
                    seen->at++;
                }
            }
            hm_dc_send_to_site(ctx, hm_dc_add_job(ctx, 0, (struct hm_bytes){0}), own, site, what);
        }
    }
}

static bool are_offers_in_flight(const struct hm_dc *dc, const struct hm_name *to)
{
    return HM_FIND(dc->jobs, HM_DC_JOBS_MAX, job,
                   job->is_used && job->kind == HM_DC_OFFERS && hm_name_equal(&job->to, to));
}

void hm_dc_repeat_unconfirmed(struct hm_module_ctx *ctx, const struct hm_dc_record *own)
{
    struct hm_dc *dc = hm_module_state(ctx);
    uint64_t offers = hm_hash(0, hm_buf_view(&dc->gips.offers));
    HM_EACH(own->list.sites, own->list.sites_count, site) {
        if (!hm_name_equal(&site->name, &own->name) &&
            hm_dc_find_peer(dc, &site->name)->confirmed != offers &&
            !are_offers_in_flight(dc, &site->name)) {
            hm_dc_send_to_site(ctx, hm_dc_add_job(ctx, 0, (struct hm_bytes){0}), own, site,
                               HM_DC_OFFERS);
        }
    }
}
