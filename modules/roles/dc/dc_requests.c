/* Operator commands of the dc role. Coordinates membership changes with the other DCs, and
 * reports the result. */
#include "modules/roles/dc/dc.h"

#include <stdio.h>
#include <string.h>

static bool has_local_plan(const struct hm_dc_record *own)
{
    return own->state == HM_DC_REVIEW && hm_name_equal(&own->requester, &own->name);
}

static void end_plan(struct hm_module_ctx *ctx, struct hm_dc_draft *draft)
{
    struct hm_dc_record *own = &draft->record;
    if (has_local_plan(own)) {
        hm_dc_send_to_approvers(ctx, own, HM_DC_RELEASE, UINT64_MAX);
    }
    hm_dc_release(own);
}

/* Replies to the operator once the record shows that this node's plan has finished. */
static void report_plan_result(struct hm_module_ctx *ctx, const struct hm_dc_record *own)
{
    struct hm_dc *dc = hm_module_state(ctx);
    bool is_decided = own->list.number == dc->plan.list && hm_name_equal(&own->list.by, &own->name);
    const char *refusal = is_decided ? "" : dc->plan.refusal;
    bool is_member = own->state == HM_DC_MEMBER || own->state == HM_DC_REVIEW;
    HM_LOCAL(hm_buf, text);
    if (!*refusal && is_member && own->list.number < dc->plan.list) {
        refusal = "a concurrent change was applied first";
    }
    bool is_unreachable_member =
        hm_dc_index_of(&own->list, &dc->plan.unreachable) < own->list.sites_count;
    if (*refusal) {
        hm_buf_printf(&text, "%s; nothing was changed%s", refusal,
                      is_unreachable_member
                          ? ". To remove a permanently lost data center, run `hivemind dc remove "
                            "NAME --lost`. If half or more of the data centers are lost, run "
                            "`hivemind dc leave --lost` instead"
                          : "");
    } else if (is_member) {
        hm_buf_printf(
            &text, "federation members (list version %llu):", (unsigned long long)own->list.number);
        for (uint32_t i = 0; i < own->list.sites_count; i++) {
            hm_buf_printf(&text, "%s %s", i ? "," : "", own->list.sites[i].name.text);
        }
    } else {
        hm_buf_append_text(&text, "this data center has left the federation");
    }
    hm_module_reply(
        ctx, dc->plan.token,
        &(struct hm_reply){.status = *refusal ? HM_DENIED : HM_OK, .reason = hm_buf_view(&text)});
    dc->plan.token = 0;
}

/* Has the plan or promise in the record expired? The stored deadline survives restarts. The local
 * timer covers a deadline that was written by a node with a wrong clock. */
static bool has_expired(const struct hm_dc *dc, const struct hm_dc_record *own, hm_ms now)
{
    return (own->deadline_ms && hm_wall_ms() >= own->deadline_ms) ||
           now >= dc->since + HM_DC_HOLD_MS;
}

void hm_dc_advance_change(struct hm_module_ctx *ctx)
{
    struct hm_dc *dc = hm_module_state(ctx);
    hm_ms now = hm_module_now(ctx);
    HM_LOCAL(hm_dc_draft, draft);
    struct hm_dc_record *own = hm_dc_load(ctx, &draft);
    bool is_ours = dc->plan.token && has_local_plan(own) && own->change == dc->plan.votes.change;
    if (draft.index != dc->record_index) {
        dc->record_index = draft.index;
        dc->compare_at = 0;
        /* After one tick, a new DC has received the member list. */
        dc->offer_at = hm_min(dc->offer_at, now + HM_DC_TICK_MS);
        dc->since = now;
        hm_module_log(ctx, HM_LOG_INFO, "federation", "dc=%s state=%u list=%llu requester=%s",
                      own->name.text, own->state, (unsigned long long)own->list.number,
                      own->requester.text);
    }
    dc->plan.is_written |= is_ours;
    if (dc->plan.token && now >= dc->plan.until && !*dc->plan.refusal) {
        uint64_t missing =
            is_ours ? dc->plan.votes.missing : 0; /* 0: the plan was never committed */
        const struct hm_dc_site *unreachable =    /* a forged record may lack this DC */
            missing ? hm_dc_approver(own, (uint32_t)__builtin_ctzll(missing)) : NULL;
        if (unreachable) {
            dc->plan.unreachable = unreachable->name;
        }
        snprintf(dc->plan.refusal, sizeof dc->plan.refusal, "%s does not respond",
                 unreachable ? dc->plan.unreachable.text : "the control plane of this cluster");
    }
    if (is_ours && *dc->plan.refusal) {
        end_plan(ctx, &draft);
    } else if (is_ours && !dc->plan.votes.missing) {
        hm_dc_decide(own, &draft.arena);
    } else if (is_ours) {
        /* Request all promises in parallel, because sequential requests would take too long. */
        hm_dc_send_to_approvers(ctx, own, HM_DC_PROMISE,
                                dc->plan.votes.missing & ~dc->plan.contacted);
        dc->plan.contacted |= dc->plan.votes.missing;
    } else if (dc->plan.token && (dc->plan.is_written || *dc->plan.refusal)) {
        report_plan_result(ctx, own);
    } else if (own->requester.size && has_expired(dc, own, now)) {
        end_plan(ctx, &draft);
    }
    uint32_t elsewhere = 0;
    for (uint32_t i = 0; own->state == HM_DC_LEAVING && i < own->list.sites_count; i++) {
        elsewhere += hm_dc_find_peer(dc, &own->list.sites[i].name)->denies_membership;
    }
    if (own->state == HM_DC_LEAVING && elsewhere == own->list.sites_count) {
        hm_dc_finish_leaving(own, &draft.arena);
    }
    (void)hm_dc_save(ctx, &draft);
}

/* Writes a plan, which hm_dc_advance_change then executes. Returns the write's number, or 0 with
 * the reason in `why` if the change is rejected. */
static uint64_t begin_plan(struct hm_module_ctx *ctx, uint64_t token, struct hm_dc_draft *draft,
                           struct hm_dc_change *change, struct hm_buf *why)
{
    struct hm_dc *dc = hm_module_state(ctx);
    struct hm_dc_record *own = &draft->record;
    change->number = hm_max(hm_wall_ms(), own->change + 1);
    if (dc->plan.token) {
        hm_buf_printf(
            why, "a federation change by this node is in progress: try again when it has finished");
    } else if (hm_dc_plan(own, change, &draft->arena, why) == HM_OK) {
        own->deadline_ms = hm_wall_ms() + HM_DC_HOLD_MS;
        memset(&dc->plan, 0, sizeof dc->plan);
        dc->plan.token = token;
        dc->plan.list = own->plan.number;
        dc->plan.until = hm_module_now(ctx) + HM_DC_CHANGE_MS;
        dc->plan.votes.change = own->change;
        for (uint32_t i = 0; i <= own->list.sites_count; i++) {
            dc->plan.votes.missing |= (uint64_t)(hm_dc_approver(own, i) != NULL) << i;
        }
        return hm_dc_save(ctx, draft);
    }
    return 0;
}

/* Contacts an unreachable member at a new address, and returns true if it did. If two DCs have
 * both moved, neither can find the other. The request and its reply exchange the current
 * addresses (hm_dc_learn_addrs). */
static bool retry_at_new_address(struct hm_module_ctx *ctx, const struct hm_dc_record *own,
                                 const struct hm_dc_site *site)
{
    bool is_retried = hm_dc_index_of(&own->list, &site->name) < own->list.sites_count &&
                      hm_dc_unreachable_ms(ctx, hm_dc_find_peer(hm_module_state(ctx), &site->name));
    if (is_retried) {
        hm_dc_send_to_site(ctx, hm_dc_add_job(ctx, 0, (struct hm_bytes){0}), own, site,
                           HM_DC_COMPARE);
    }
    return is_retried;
}

static uint64_t add_site(struct hm_module_ctx *ctx, uint64_t token, struct hm_dc_draft *draft,
                         const char *text, enum hm_status *status, struct hm_buf *why)
{
    char word[3][HM_NAME_MAX + 1] = {"", "", ""};
    struct hm_addr addrs[1 + HM_DC_ADDRS_MAX] = {{0}};
    struct hm_dc_site added = {.addrs = addrs, .addrs_count = 1};
    struct hm_dc_site self = {.addrs = addrs + 1};
    struct hm_dc_record *own = &draft->record;
    unsigned port = 0;
    int words = sscanf(text, "%63s %63[^, ],%63[^, ],%5u", word[2], word[0], word[1], &port);
    added.name = hm_name_of(word[0]);
    bool keeps_name = own->name.size && (own->state != HM_DC_STANDALONE || *word[2] == '-');
    if (keeps_name) {
        self.name = own->name;
    } else {
        self.name = hm_name_of(*word[2] == '-' ? "dc-0" : word[2]);
    }
    bool has_valid_names = hm_name_is_label(&added.name) && hm_name_is_label(&self.name);
    bool has_valid_address =
        port > 0 && port <= UINT16_MAX && hm_addr_parse(word[1], (uint16_t)port, &addrs[0]);
    if (words != 4 || !has_valid_names || !has_valid_address) {
        hm_buf_printf(
            why, "specify the data center as NAME,ADDRESS,PORT, such as dc-1,192.168.0.99,9610");
        return 0;
    }
    if (retry_at_new_address(ctx, own, &added)) {
        hm_buf_append_text(
            why, "its address was updated: run `hivemind dc list` to check whether it responds");
        *status = HM_OK;
        return 0;
    }
    if (own->state == HM_DC_STANDALONE) { /* start a federation with one member */
        hm_dc_add_local_addrs(ctx, &self);
        struct hm_id node = hm_module_node_id(ctx);
        own->name = self.name;
        own->list =
            (struct hm_dc_list){.number = 1, .by = self.name, .sites = &self, .sites_count = 1};
        memcpy(&own->list.federation, node.bytes, sizeof own->list.federation);
        own->list.federation += hm_module_index(ctx);
    }
    return begin_plan(ctx, token, draft, &(struct hm_dc_change){.add = &added}, why);
}

/* Parses "1 NAME .." (--lost) or "0 NAME ..". Without names this DC leaves; with --lost, it
 * treats all other DCs as lost. */
static uint64_t remove_sites(struct hm_module_ctx *ctx, uint64_t token, struct hm_dc_draft *draft,
                             const char *text, struct hm_buf *why)
{
    struct hm_name gone[HM_DC_SITES_MAX];
    const struct hm_dc_record *own = &draft->record;
    struct hm_dc_change change = {.gone = gone, .lost = *text == '1'};
    char word[HM_NAME_MAX + 1];
    int size;
    if (*text != '\0') {
        text++;
    }
    for (; change.gone_count < HM_DC_SITES_MAX && sscanf(text, " %63s%n", word, &size) == 1;
         text += size) {
        struct hm_name name = hm_name_of(word); /* a forged list may contain upper-case names */
        const struct hm_dc_site *site = HM_FIND(own->list.sites, own->list.sites_count, one,
                                                hm_name_equal_nocase(&one->name, &name));
        bool is_exact = hm_dc_index_of(&own->list, &name) < own->list.sites_count;
        gone[change.gone_count] = site && !is_exact ? site->name : name;
        if (hm_dc_find_peer(hm_module_state(ctx), &gone[change.gone_count])->denies_membership) {
            change.nonmember_count++;
        }
        change.gone_count++;
    }
    if (change.gone_count == 0 && own->list.federation && change.lost) {
        for (; change.gone_count < own->list.sites_count; change.gone_count++) {
            gone[change.gone_count] = own->list.sites[change.gone_count].name;
        }
    } else if (change.gone_count == 0) {
        gone[change.gone_count++] = own->list.federation ? own->name : hm_name_of("this cluster");
    }
    return begin_plan(ctx, token, draft, &change, why);
}

/* Returns true, with an error in `why`, if the state of this DC forbids a GIP or drain command. */
static bool state_forbids(struct hm_dc_draft *draft, uint32_t command, const char *text,
                          struct hm_buf *why)
{
    uint8_t state = draft->record.state;
    struct hm_federation_summary summary = hm_dc_summarize(&draft->record, &draft->arena);
    bool adds = command == HM_DC_GIP_ADD;
    if ((adds || command == HM_DC_GIP_REMOVE) &&
        hm_federation_blocks(&summary, hm_wall_ms(), adds ? HM_ADDRESS_ADD : HM_ADDRESS_REMOVE,
                             "GIP", why)) {
        return true;
    }
    bool drains = command == HM_DC_DRAIN && *text == '1';
    bool is_outside = state == HM_DC_STANDALONE || state == HM_DC_LEAVING;
    /* An expired invitation has not made this DC a member. */
    bool lacks_membership = adds ? is_outside || state == HM_DC_INVITED : drains && is_outside;
    if (lacks_membership) {
        hm_buf_printf(why, "GIPs and draining require a federation: run `hivemind dc add` first");
    }
    return lacks_membership;
}

void hm_dc_apply_command(struct hm_module_ctx *ctx, uint64_t token, uint32_t command,
                         struct hm_bytes body)
{
    char text[4096];
    HM_LOCAL(hm_dc_draft, draft);
    (void)hm_dc_load(ctx, &draft);
    HM_LOCAL(hm_buf, why);
    uint64_t write = 0;
    enum hm_status status = HM_DENIED; /* the reply's status if no write is started */
    snprintf(text, sizeof text, "%.*s", HM_TEXT(body));
    if (command == HM_DC_ADD) {
        write = add_site(ctx, token, &draft, hm_dc_lowercase_name(text), &status, &why);
    } else if (command == HM_DC_REMOVE) {
        write = remove_sites(ctx, token, &draft, hm_dc_lowercase_name(text), &why);
    } else if (!state_forbids(&draft, command, text, &why)) {
        write = hm_gips_command(ctx, command, text, &why);
    }
    if (write) {
        struct hm_dc_job *job = hm_dc_add_job(ctx, token, body);
        job->is_write = true;
        job->number = write;
        job->command = command;
        hm_buf_append(&job->outgoing, why.data, why.size);
    } else {
        hm_module_reply(ctx, token,
                        &(struct hm_reply){.status = status, .reason = hm_buf_view(&why)});
    }
}

void hm_dc_report_list(struct hm_module_ctx *ctx, uint64_t token)
{
    struct hm_dc *dc = hm_module_state(ctx);
    HM_LOCAL(hm_dc_draft, draft);
    struct hm_dc_record *own = hm_dc_load(ctx, &draft);
    HM_LOCAL(hm_buf, body);
    struct hm_dc_site self = {.name = own->name.size ? own->name : hm_name_of("dc-0")};
    if (own->state != HM_DC_MEMBER && own->state != HM_DC_REVIEW) {
        own->list = (struct hm_dc_list){.sites = &self, .sites_count = 1};
    }
    for (uint32_t i = 0; i < own->list.sites_count; i++) {
        const struct hm_name *name = &own->list.sites[i].name;
        const struct hm_dc_peer *site = hm_dc_find_peer(dc, name);
        bool is_self = hm_name_equal(name, &self.name);
        hm_ms unreachable = hm_dc_unreachable_ms(ctx, site);
        const char *state = "member";
        if (is_self) {
            state = hm_gips_are_drained(ctx) ? "drained" : hm_dc_state_name(own->state);
        } else if (site->denies_membership) {
            state = "elsewhere";
        } else if (unreachable) {
            state = "unreachable";
        }
        hm_buf_printf(&body,
                      "%s{\"name\":\"%s\",\"state\":\"%s\",\"round_trip_ms\":%llu,"
                      "\"unreachable_s\":%llu,\"gips\":%zu}",
                      i ? "," : "[", name->text, state, (unsigned long long)site->trip_ms,
                      (unsigned long long)unreachable / 1000,
                      hm_gips_count(ctx, &dc->gips, is_self ? NULL : name));
    }
    hm_buf_append_text(&body, "]");
    hm_module_reply(ctx, token, &(struct hm_reply){.body = hm_buf_view(&body)});
}
