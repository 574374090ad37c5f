#include "modules/roles/dc/federation_list.h"

#include <string.h>

/* A list whose number is further ahead than this is forged: at the maximum number, no later
 * change could take effect. The limit equals 1,000 removals with --lost. */
#define NUMBER_STEP_MAX (1000u * HM_DC_LOST)

#define LEFT_MAX 16u

const char *hm_dc_state_name(uint8_t state)
{
    static const char *const names[] = {[HM_DC_STANDALONE] = "standalone",
                                        [HM_DC_INVITED] = "invited",
                                        [HM_DC_MEMBER] = "member",
                                        [HM_DC_REVIEW] = "candidate-review",
                                        [HM_DC_LEAVING] = "leaving"};
    return state < HM_COUNT(names) ? names[state] : "unknown";
}

struct hm_federation_summary hm_dc_summarize(const struct hm_dc_record *own, struct hm_arena *arena)
{
    struct hm_federation_summary summary = {
        .members = hm_arena_alloc(arena, own->list.sites_count, sizeof *summary.members),
        .state = hm_name_of(hm_dc_state_name(own->state)),
        .freeze = HM_FREEZE_NOTHING,
        .deadline_ms = own->deadline_ms};
    if (own->state == HM_DC_REVIEW) {
        summary.freeze = HM_FREEZE_ALL;
    } else if (own->state == HM_DC_INVITED) {
        summary.freeze = HM_FREEZE_ADDITIONS;
    }
    HM_EACH(own->list.sites, own->list.sites_count, site) {
        summary.members[summary.members_count++] = site->name;
    }
    return summary;
}

uint32_t hm_dc_index_of(const struct hm_dc_list *list, const struct hm_name *name)
{
    uint32_t index = 0;
    while (index < list->sites_count && !hm_name_equal(&list->sites[index].name, name)) {
        index++;
    }
    return index;
}

bool hm_dc_is_forged(const struct hm_dc_list *list)
{
    return HM_FIND(list->sites, list->sites_count, site,
                   !hm_name_is_label(&site->name) ||
                       &list->sites[hm_dc_index_of(list, &site->name)] != site) != NULL;
}

static bool list_contains(const struct hm_dc_list *list, const struct hm_name *name)
{
    return hm_dc_index_of(list, name) < list->sites_count;
}

/* Compares two lists. Returns a positive value if `a` takes precedence. */
static int compare_lists(const struct hm_dc_list *a, const struct hm_dc_list *b)
{
    if (a->number != b->number) {
        return a->number > b->number ? 1 : -1;
    }
    return strcmp(a->by.text, b->by.text);
}

bool hm_dc_same_list(const struct hm_dc_list *a, const struct hm_dc_list *b)
{
    return a->federation == b->federation && compare_lists(a, b) == 0;
}

void hm_dc_release(struct hm_dc_record *own)
{
    /* If the first plan failed, dissolve the single-member federation that it created. */
    bool is_first = own->list.number == 1 && own->list.sites_count == 1;
    own->state = own->list.federation && !is_first ? HM_DC_MEMBER : HM_DC_STANDALONE;
    if (own->state != HM_DC_MEMBER) {
        own->list = (struct hm_dc_list){0};
    }
    own->requester = (struct hm_name){0};
    own->deadline_ms = 0;
    own->plan = (struct hm_dc_list){0};
}

void hm_dc_finish_leaving(struct hm_dc_record *own, struct hm_arena *arena)
{
    struct hm_dc_list *left = hm_arena_alloc(arena, LEFT_MAX, sizeof *left);
    uint32_t count = 1;
    left[0] = own->list;
    left[0].sites = NULL;
    left[0].sites_count = 0;
    for (uint32_t i = 0; i < own->left_count && count < LEFT_MAX; i++) {
        if (own->left[i].federation != own->list.federation) {
            left[count++] = own->left[i];
        }
    }
    own->left = left;
    own->left_count = count;
    own->list = (struct hm_dc_list){0};
    hm_dc_release(own);
}

static void adopt_list(struct hm_dc_record *own, const struct hm_dc_list *list,
                       struct hm_arena *arena)
{
    own->list = *list;
    own->requester = (struct hm_name){0};
    own->deadline_ms = 0;
    own->plan = (struct hm_dc_list){0};
    own->state = HM_DC_MEMBER;
    if (!list_contains(list, &own->name)) {
        hm_dc_finish_leaving(own, arena);
    }
}

/* Returns the list with which this cluster left a federation, or NULL. */
static struct hm_dc_list *find_left(const struct hm_dc_record *own, uint64_t federation)
{
    return HM_FIND(own->left, own->left_count, one, one->federation == federation);
}

/* Returns true if `list` is newer than the list with which this cluster left that federation. An
 * older list must not make it a member again. */
static bool is_new(const struct hm_dc_record *own, const struct hm_dc_list *list)
{
    /* This DC may have left unilaterally, with a higher list number. */
    if (own->state == HM_DC_INVITED) {
        return compare_lists(list, &own->plan) > 0;
    }
    const struct hm_dc_list *left = find_left(own, list->federation);
    return !left || compare_lists(list, left) > 0;
}

/* Applies a list received from `from`. `name` is the sender's name for this cluster. */
static void apply_received_list(struct hm_dc_record *own, const struct hm_name *from,
                                const struct hm_name *name, const struct hm_dc_list *list,
                                struct hm_arena *arena)
{
    /* Two DCs that removed each other as lost communicate only when one tries to add the other.
     * The rejection must not remove either of them. */
    bool concerns = list_contains(list, &own->name) || list_contains(&own->list, from);
    bool awaits = own->state == HM_DC_STANDALONE ||
                  (own->state == HM_DC_INVITED && own->plan.federation == list->federation);
    if (hm_dc_is_forged(list)) {
        return;
    }
    if (list->federation && own->list.federation == list->federation) {
        bool is_too_far = list->number > own->list.number + NUMBER_STEP_MAX;
        if (concerns && !is_too_far && compare_lists(list, &own->list) > 0) {
            adopt_list(own, list, arena);
        }
    } else if (awaits && list_contains(list, name) && is_new(own, list)) {
        own->name = *name;
        adopt_list(own, list, arena);
    }
}

void hm_dc_receive_reply(struct hm_dc_record *own, const struct hm_name *from,
                         const struct hm_dc_list *list, struct hm_arena *arena)
{
    if (own->state == HM_DC_LEAVING && hm_dc_same_list(list, &own->list)) {
        hm_dc_finish_leaving(own, arena);
    } else {
        apply_received_list(own, from, &own->name, list, arena);
    }
}

void hm_dc_learn_addrs(struct hm_dc_record *own, const struct hm_dc_list *list,
                       const struct hm_name *name)
{
    uint32_t index = hm_dc_index_of(&own->list, name);
    uint32_t theirs = hm_dc_index_of(list, name); /* differs from `index` only in a forged list */
    if (hm_dc_same_list(list, &own->list) && index < own->list.sites_count &&
        theirs < list->sites_count) {
        own->list.sites[index] = list->sites[theirs];
    }
}

static bool is_requester(const struct hm_dc_record *own, const struct hm_dc_request *request)
{
    return hm_name_equal(&own->requester, &request->from) &&
           own->plan.federation == request->list.federation;
}

static enum hm_status make_promise(struct hm_dc_record *own, const struct hm_dc_request *request,
                                   struct hm_buf *why)
{
    bool is_member = list_contains(&request->list, &request->to);
    /* A later plan of the same DC replaces the one before. */
    bool is_same = is_requester(own, request) && request->change >= own->change;
    if (!hm_name_is_label(&request->from)) { /* an anonymous promise could never be released */
        hm_buf_append_text(why, "the requesting data center has no valid name");
    } else if (hm_name_equal(&own->name, &request->from) &&
               own->list.federation == request->list.federation) {
        hm_buf_printf(why, "%s is this cluster itself", request->to.text);
    } else if (!is_member && list_contains(&own->list, &request->from) &&
               own->list.federation != request->list.federation) {
        hm_buf_printf(why,
                      "%s still lists %s as a member: in that data center, run `hivemind dc remove "
                      "%s --lost`, then `hivemind dc add`",
                      request->to.text, request->from.text, request->from.text);
    } else if (is_member && own->list.federation != request->list.federation) {
        hm_buf_printf(why,
                      "%s has left the federation: remove it from the member list with `hivemind "
                      "dc remove %s --lost`",
                      request->to.text, request->to.text);
    } else if (!is_member && own->list.federation) {
        hm_buf_printf(why,
                      "%s is already in a federation: in that data center, run `hivemind dc add` "
                      "to add this data center, or run `hivemind dc leave` first",
                      request->to.text);
    } else if (is_member && !hm_dc_same_list(&own->list, &request->list)) {
        hm_buf_printf(why, "%s has a different member list: try again", request->to.text);
    } else if (own->state != (is_member ? HM_DC_MEMBER : HM_DC_STANDALONE) && !is_same) {
        hm_buf_printf(why,
                      "%s is busy with a federation change by %s: try again when it has finished",
                      request->to.text, own->requester.size ? own->requester.text : own->name.text);
    } else {
        own->state = is_member ? HM_DC_REVIEW : HM_DC_INVITED;
        own->requester = request->from;
        own->change = request->change;
        own->plan = request->list;
        own->plan.sites_count = 0;
        return HM_OK;
    }
    return HM_DENIED;
}

bool hm_dc_is_addressee(const struct hm_dc_record *own, const struct hm_dc_request *request)
{
    bool is_invitation =
        request->what == HM_DC_PROMISE && !list_contains(&request->list, &request->to);
    if (is_invitation || hm_name_equal(&own->name, &request->to)) {
        return true;
    }
    const struct hm_dc_list *left = find_left(own, request->list.federation);
    return !own->list.federation && (!left || list_contains(left, &request->to));
}

/* A former member may be invited under another name, and the member list may arrive after that
 * invitation has expired. */
static void remember_invited_name(struct hm_dc_record *own, const struct hm_dc_request *request,
                                  struct hm_arena *arena)
{
    struct hm_dc_list *left = find_left(own, request->list.federation);
    if (left && own->state == HM_DC_INVITED) {
        left->sites = hm_arena_alloc(arena, 1, sizeof *left->sites);
        left->sites[0] = (struct hm_dc_site){.name = request->to};
        left->sites_count = 1;
    }
}

enum hm_status hm_dc_receive(struct hm_dc_record *own, const struct hm_dc_request *request,
                             struct hm_arena *arena, struct hm_buf *why)
{
    if (request->what == HM_DC_PROMISE) {
        enum hm_status status = make_promise(own, request, why);
        if (status == HM_OK) {
            remember_invited_name(own, request, arena);
        }
        return status;
    }
    if (request->what == HM_DC_RELEASE && is_requester(own, request) &&
        request->change == own->change) {
        hm_dc_release(own);
    }
    apply_received_list(own, &request->from, &request->to, &request->list, arena);
    return HM_OK;
}

/* Returns true if the change removes this DC. */
static bool is_removed_by(const struct hm_dc_change *change, const struct hm_name *name)
{
    return HM_FIND(change->gone, change->gone_count, gone, hm_name_equal(gone, name)) != NULL;
}

static enum hm_status check_change(const struct hm_dc_record *own,
                                   const struct hm_dc_change *change, struct hm_buf *why)
{
    const struct hm_dc_list *list = &own->list;
    size_t left = list->sites_count - change->gone_count;
    size_t all = list->sites_count - change->nonmember_count;
    bool is_alone = change->lost && left == 0;
    if (own->state != HM_DC_MEMBER && own->state != HM_DC_STANDALONE &&
        !(is_alone && own->state == HM_DC_LEAVING)) {
        hm_buf_printf(why,
                      "a federation change by %s is in progress: try again when it has finished",
                      own->requester.size ? own->requester.text : own->name.text);
        return HM_DENIED;
    }
    for (size_t i = 0; i < change->gone_count; i++) {
        if (!list_contains(list, &change->gone[i])) {
            hm_buf_printf(why, "%s is not a member of %s", change->gone[i].text,
                          list->federation ? "this federation"
                                           : "a federation: no federation exists");
            return HM_DENIED;
        }
        if (is_removed_by(&(struct hm_dc_change){.gone = change->gone, .gone_count = i},
                          &change->gone[i])) {
            hm_buf_printf(why, "%s is specified twice", change->gone[i].text);
            return HM_DENIED;
        }
    }
    if (change->add && list_contains(list, &change->add->name)) {
        hm_buf_printf(why,
                      "%s is already a member of this federation; if it has left, run `hivemind dc "
                      "remove %s --lost` first",
                      change->add->name.text, change->add->name.text);
        return HM_DENIED;
    }
    if (change->add && list->sites_count == HM_DC_SITES_MAX) {
        hm_buf_printf(why, "limit reached: a federation can have at most %u data centers",
                      HM_DC_SITES_MAX);
        return HM_DENIED;
    }
    bool keeps_majority = !is_removed_by(change, &own->name) && (2 * left > all || all == 2);
    if (change->lost && !is_alone && !keeps_majority) {
        hm_buf_printf(
            why,
            "more than half of the %zu data centers must remain, including this data center. If "
            "the others are lost, run `hivemind dc leave --lost` to continue alone",
            all);
        return HM_DENIED;
    }
    return HM_OK;
}

enum hm_status hm_dc_plan(struct hm_dc_record *own, const struct hm_dc_change *change,
                          struct hm_arena *arena, struct hm_buf *why)
{
    enum hm_status status = check_change(own, change, why);
    if (status != HM_OK) {
        return status;
    }
    struct hm_dc_list plan = own->list;
    plan.number += change->lost ? HM_DC_LOST : 1;
    plan.by = own->name;
    plan.sites = hm_arena_alloc(arena, HM_DC_SITES_MAX + 1, sizeof *plan.sites);
    plan.sites_count = 0;
    for (uint32_t i = 0; i < own->list.sites_count; i++) {
        if (!is_removed_by(change, &own->list.sites[i].name)) {
            plan.sites[plan.sites_count++] = own->list.sites[i];
        }
    }
    if (change->add) {
        plan.sites[plan.sites_count++] = *change->add;
    }
    if (change->lost && plan.sites_count == 0) {
        plan.number = HM_DC_NO_LIST;
    }
    own->plan = plan;
    own->state = HM_DC_REVIEW;
    own->requester = own->name;
    own->change = change->number;
    return HM_OK;
}

const struct hm_dc_site *hm_dc_approver(const struct hm_dc_record *own, uint32_t index)
{
    const struct hm_dc_list *list = &own->list;
    const struct hm_dc_list *plan = &own->plan;
    bool is_lost = plan->number >= list->number + HM_DC_LOST;
    if (index == list->sites_count) {
        const struct hm_dc_site *last =
            plan->sites_count ? &plan->sites[plan->sites_count - 1] : NULL;
        return last && !list_contains(list, &last->name) ? last : NULL;
    }
    if (index > list->sites_count) {
        return NULL;
    }
    const struct hm_dc_site *site = &list->sites[index];
    bool must_approve =
        !hm_name_equal(&site->name, &own->name) && (!is_lost || list_contains(plan, &site->name));
    return must_approve ? site : NULL;
}

void hm_dc_vote(struct hm_dc_votes *votes, uint64_t change, uint32_t index)
{
    if (change == votes->change) {
        votes->missing &= ~(UINT64_C(1) << index);
    }
}

void hm_dc_decide(struct hm_dc_record *own, struct hm_arena *arena)
{
    struct hm_dc_list plan = own->plan;
    bool stays = list_contains(&plan, &own->name) || plan.sites_count == 0;
    adopt_list(own, &plan, arena);
    if (!stays) { /* this DC is leaving, until another DC has the new list */
        own->list = plan;
        own->state = HM_DC_LEAVING;
    }
}
