/* The dc role: DNS failover between federated data centers (docs/explanation/federation.md).
 * federation_list.c has the membership rules. Every dc node sends and handles requests. Each
 * step is a conditional write of the federation record, so concurrent steps are safe. */
#include "modules/roles/dc/gips.h"

#include <hivemind/availability.h>
#include <hivemind/sites.h>

#include <stdio.h>

#define SETTLE_MS 5000u /* time at startup for healthy services to appear */

/* Handles the result of a write. After a conflict, the request is processed again. */
static void on_written(struct hm_module_ctx *ctx, uint64_t write, const struct hm_reply *reply)
{
    struct hm_dc *dc = hm_module_state(ctx);
    struct hm_dc_job *job = hm_dc_find_job(dc, true, write);
    if (write == dc->quorum_write && reply->status == HM_OK) {
        HM_LOCAL(hm_dc_draft, draft);
        hm_dc_send_to_all(ctx, hm_dc_load(ctx, &draft), HM_DC_OFFERS);
    } else if (job) {
        HM_LOCAL(hm_dc_job, done);
        done = *job;
        bool is_plan = done.command == HM_DC_ADD || done.command == HM_DC_REMOVE;
        *job = (struct hm_dc_job){0};
        if (done.kind == HM_DC_OFFERS) { /* the sender retries offers */
            hm_dc_reply_to_offers(ctx, done.token, reply);
        } else if (reply->status == HM_CONFLICT && !done.command) {
            hm_dc_apply_peer_request(ctx, done.token, hm_buf_view(&done.incoming));
        } else if (reply->status == HM_CONFLICT && (!is_plan || dc->plan.token == done.token)) {
            if (is_plan) {
                dc->plan.token = 0;
            }
            hm_dc_apply_command(ctx, done.token, done.command, hm_buf_view(&done.incoming));
        } else if (!done.command) {
            hm_dc_reply_to_site(ctx, done.token, reply->status, reply->reason);
        } else if (!is_plan) {
            bool is_done = reply->status == HM_OK;
            hm_module_reply(ctx, done.token,
                            &(struct hm_reply){.status = reply->status,
                                               .reason = is_done ? hm_buf_view(&done.outgoing)
                                                                 : reply->reason});
        }
    }
}

/* Starts a write that only checks that the local copy of this DC's offers is current. The copy
 * may be stale, or a write of other offers may be in flight. Returns the write's number. */
static uint64_t confirm_offers(struct hm_module_ctx *ctx, struct hm_bytes offers)
{
    char key[HM_NAME_MAX + 8];
    HM_LOCAL(hm_arena, arena);
    struct hm_dc_offers decoded;
    bool is_valid = hm_dc_offers_decode(offers, &arena, &decoded);
    snprintf(key, sizeof key, HM_GIP_OFFERS "%s", is_valid ? decoded.from.text : "");
    const struct hm_module_record *record = hm_role_record(ctx, HM_DC_SCOPE, hm_bytes_of_text(key));
    struct hm_module_condition same = {hm_name_of(HM_DC_SCOPE), hm_bytes_of_text(key),
                                       record ? record->index : 0};
    return hm_module_write(ctx, &(struct hm_module_write){&same, record != NULL},
                           hm_module_now(ctx) + HM_GIP_WRITE_MS);
}

/* Stores offers and replies after the commit, so that the sender tries another node if this node
 * has no quorum. */
static void receive_offers(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    HM_LOCAL(hm_dc_draft, draft);
    uint64_t write = hm_gips_store_offers(ctx, &hm_dc_load(ctx, &draft)->list, request->body);
    struct hm_dc_job *job = hm_dc_add_job(ctx, request->token, (struct hm_bytes){0});
    job->is_write = true;
    job->kind = HM_DC_OFFERS;
    job->number = write ? write : confirm_offers(ctx, request->body);
}

static void on_role_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    if (!hm_module_has_state(ctx) || hm_module_state_as_of(ctx)) {
        hm_module_reply(ctx, request->token, &(struct hm_reply){.status = HM_NOT_READY});
    } else if (request->is_federated && request->number == HM_DC_OFFERS) {
        receive_offers(ctx, request);
    } else if (request->is_federated) {
        hm_dc_on_peer_request(ctx, request);
    } else if (request->number == HM_DC_GIP_LIST) {
        HM_LOCAL(hm_buf, body);
        hm_gips_report(ctx, &body);
        hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&body)});
    } else if (request->number == HM_DC_LIST) {
        hm_dc_report_list(ctx, request->token);
    } else {
        hm_dc_apply_command(ctx, request->token, request->number, request->body);
    }
}

static void on_tick(struct hm_module_ctx *ctx, hm_ms now)
{
    struct hm_dc *dc = hm_module_state(ctx);
    HM_LOCAL(hm_dc_draft, draft);
    hm_module_wake(ctx, now + HM_DC_TICK_MS);
    if (!hm_module_has_state(ctx) || hm_module_state_as_of(ctx)) {
        return;
    }
    hm_dc_advance_change(ctx);
    const struct hm_dc_record *own = hm_dc_load(ctx, &draft);
    if (now >= dc->compare_at) {
        dc->compare_at = now + HM_DC_TICK_MS;
        hm_gips_update_members(ctx, &dc->gips);
        hm_dc_send_to_all(ctx, own, HM_DC_COMPARE);
    }
    if (!dc->settled_at) {
        dc->settled_at = now + SETTLE_MS;
    }
    if (now >= dc->settled_at) {
        hm_dc_choose_answers(ctx, own);
    }
}

/* Returns true if the addresses of a GIP depend on the instances of this service. */
static bool is_input_service(const struct hm_gips *gips, const struct hm_name *service)
{
    return hm_name_is(service, HM_SITES_SERVICE) ||
           HM_FIND(gips->services, gips->services_count, one, hm_name_equal_nocase(one, service));
}

static void on_change(struct hm_module_ctx *ctx, const struct hm_change_note *note)
{
    const struct hm_dc *dc = hm_module_state(ctx);
    bool is_input_scope =
        hm_name_is(&note->scope, HM_DC_SCOPE) || hm_name_is(&note->scope, HM_GIP_SCOPE) ||
        hm_module_is_split_change(note) || hm_name_is(&note->scope, HM_DC_LOCAL_CHALLENGES_SCOPE);
    if ((note->kind == HM_CHANGE_SERVICE && is_input_service(&dc->gips, &note->name)) ||
        (note->kind == HM_CHANGE_RECORD && is_input_scope)) {
        hm_module_wake(ctx, hm_module_now(ctx));
    }
}

static void on_metrics(struct hm_module_ctx *ctx)
{
    static const struct hm_metric unreachable = {
        "hivemind_dc_unreachable", "Number of unreachable data centers in the federation",
        HM_METRIC_GAUGE, 0};
    struct hm_dc *dc = hm_module_state(ctx);
    HM_LOCAL(hm_dc_draft, draft);
    const struct hm_dc_list *list = &hm_dc_load(ctx, &draft)->list;
    uint64_t count = HM_SUM(list->sites, list->sites_count, one,
                            hm_dc_unreachable_ms(ctx, hm_dc_find_peer(dc, &one->name)) > 0);
    hm_module_metric(ctx, &unreachable, NULL, 0, count);
}

/* Reports problems to `hivemind doctor`. */
static void on_status(struct hm_module_ctx *ctx)
{
    struct hm_dc *dc = hm_module_state(ctx);
    HM_LOCAL(hm_dc_draft, draft);
    const struct hm_dc_record *own = hm_dc_load(ctx, &draft);
    char key[HM_NAME_MAX + 16];
    hm_gips_local_status(ctx, &dc->gips);
    for (size_t i = 0; i < dc->near_count && own->list.federation; i++) {
        if (hm_dc_index_of(&own->list, &dc->near[i]) == own->list.sites_count) {
            snprintf(key, sizeof key, "failing dc %s", dc->near[i].text);
            hm_module_status_field(
                ctx, key,
                "this data center is listed in `dc.near`, but is not a member of the "
                "federation; hivemind dc list");
        }
    }
    for (uint32_t i = 0; i < own->list.sites_count; i++) {
        const struct hm_name *name = &own->list.sites[i].name;
        const struct hm_dc_peer *site = hm_dc_find_peer(dc, name);
        hm_ms unreachable = hm_dc_unreachable_ms(ctx, site);
        snprintf(key, sizeof key, "failing dc %s", name->text);
        if (unreachable && site->key_rejected_at &&
            hm_module_now(ctx) < site->key_rejected_at + HM_DC_HOLD_MS) {
            hm_module_status_field(
                ctx, key,
                "no response for %llu s: a node in that data center lacks the dc role "
                "or has a different federation key; # compare the `dc.key_file` files "
                "in both data centers, and restart the node after a change",
                (unsigned long long)unreachable / 1000);
        } else if (unreachable && site->misdirected_at &&
                   hm_module_now(ctx) < site->misdirected_at + HM_DC_HOLD_MS) {
            hm_module_status_field(
                ctx, key,
                "no response for %llu s: another data center responds at %s; # correct the port "
                "forwarding for that address, or `dc.address` in %s",
                (unsigned long long)unreachable / 1000, HM_ADDR_TEXT(&site->wrong_addr),
                name->text);
        } else if (unreachable) {
            hm_module_status_field(
                ctx, key,
                "no response for %llu s; hivemind status  # on the control nodes of that data "
                "center. Their firewall port 9610 must be open to this data center. If the "
                "addresses of both have changed, run: hivemind dc add %s,ADDRESS,9610",
                (unsigned long long)unreachable / 1000, name->text);
        } else if (site->differs_since &&
                   hm_module_now(ctx) >= site->differs_since + HM_DC_HOLD_MS) {
            hm_module_status_field(
                ctx, key,
                site->denies_membership
                    ? "that data center is in a different federation or in no "
                      "federation; hivemind dc remove %s --lost"
                    : "that data center has not accepted the current member list; "
                      "hivemind status  # in %s, which may have no quorum",
                name->text);
        }
        if (!hm_name_equal(name, &own->name)) {
            hm_gips_status(ctx, &dc->gips, name);
        }
    }
}

static const struct hm_conf_key keys[] = {
    {"key_file", HM_CONF_PATH, .is_secret_file = true, .required = true,
     .help = "path of the federation key file, generated with `hivemind keygen`; must be the same "
             "key in all data centers"},
    {"address", HM_CONF_ADDRESS, .absent = "the addresses of the nodes with this role",
     .help = "address at which other data centers reach this data center"},
    {"near", HM_CONF_LABEL, HM_CONF_LIST, .absent = "the order of the federation's member list",
     .help = "data centers to fail over to, in order of preference"},
};
static const struct hm_conf_schema schema = {keys, sizeof keys / sizeof *keys,
                                             "A federation of data centers."};

static enum hm_status on_init(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                              const struct hm_conf_node *, struct hm_buf *error)
{
    struct hm_dc *dc = hm_module_state(ctx);
    const struct hm_module_io *io = hm_module_io(ctx);
    const struct hm_conf_node *near = hm_conf_first(section, "near");
    for (; near && dc->near_count < HM_DC_SITES_MAX; near = near->next) {
        struct hm_name name = hm_name_of(near->text);
        dc->near[dc->near_count++] = hm_name_lower(&name);
    }
    dc->addr = hm_conf_address(section, "address", 9610);
    hm_module_wake(ctx, 0);
    enum hm_status status =
        io ? io->federate(io->context, hm_conf_text(section, "key_file"), error) : HM_OK;
    if (status == HM_OK && error->size) { /* a warning, such as two keys in the file */
        hm_module_log(ctx, HM_LOG_WARN, "federation key", "why=\"%s\"", hm_buf_text(error));
        error->size = 0;
    }
    return status;
}

static void on_fini(struct hm_module_ctx *ctx)
{
    struct hm_dc *dc = hm_module_state(ctx);
    for (size_t i = 0; i < HM_DC_JOBS_MAX; i++) {
        hm_dc_job_fini(&dc->jobs[i]);
    }
    hm_buf_fini(&dc->gips.offers);
    hm_free(dc->gips.members);
    hm_free(dc->gips.services);
}

static const struct hm_request_type requests[] = {
    {HM_DC_PEER_REQUEST, "peer request", HM_SENT_BY_OTHER_CLUSTER, HM_ACCESS_ANY},
    {HM_DC_OFFERS, "offers", HM_SENT_BY_OTHER_CLUSTER, HM_ACCESS_ANY},
    {HM_DC_LIST, "list", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_DC_GIP_LIST, "list GIPs", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_DC_ADD, "add", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_DC_REMOVE, "remove", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_DC_GIP_ADD, "add GIP", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_DC_GIP_REMOVE, "remove GIP", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_DC_DRAIN, "drain", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {0},
};

static const char *const provided_roles[] = {"dc", NULL};

const struct hm_module hm_dc_module = {.abi = HM_MODULE_ABI,
                                       .kind = HM_MODULE_ROLE,
                                       .name = "dc",
                                       .roles = provided_roles,
                                       .tracked_roles = provided_roles,
                                       .feeds = HM_FEEDS_STATE,
                                       .schema = &schema,
                                       .state_size = sizeof(struct hm_dc),
                                       .init = on_init,
                                       .change = on_change,
                                       .written = on_written,
                                       .tick = on_tick,
                                       .status = on_status,
                                       .fini = on_fini,
                                       .requests = requests,
                                       .role_request = on_role_request,
                                       .role_reply = hm_dc_on_peer_reply,
                                       .metrics = on_metrics};
