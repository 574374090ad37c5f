#include "modules/lib/instance_changes/change_review.h"

#include "core/service/refusals.h"
#include "core/service/refusing_port.h"
#include "core/service/tags/check_tag.h"
#include "core/wire/instance_state_requests.h"
#include "core/wire/route_requests.h"
#include "core/wire/setting_review.h"
#include "modules/lib/instance_changes/change_forecast.h"
#include "modules/lib/instance_changes/instance_twins.h"
#include "modules/lib/instance_changes/loss_text.h"
#include "modules/lib/output/show.h"

#include <string.h>
#include <strings.h>

#define ROLE_TIMEOUT_MS 1000u
/* The node that answers may not have seen the change yet. Each pause is TRY_MS longer. */
#define TRIES  6
#define TRY_MS 50
/* An instance whose new check has failed stays healthy until the check has failed three times. */
#define FAILING_CHECK_TRIES 12
/* The first page is short, because it usually has a twin of each instance. */
static constexpr uint32_t FIRST_PAGE_ENTRIES = 256;

/* A service whose instances on this host have changed. */
struct affected_service {
    struct hm_name name;
    struct hm_loss route_loss; /* of the routes to the service, if there are any */
    struct hm_split split;
    /* The old and the new instances of this host, each with the current instances of other hosts.
     */
    struct hm_service_availability before;
    struct hm_service_availability after;
};

/* An unavailable site that this host did not announce before. */
struct new_site {
    const struct hm_instance_view *instance;
    const struct hm_site_view *site;
    bool has_other_host;
    size_t wildcard_size; /* of the closest wildcard; 0: none */
    bool wildcard_works;
};

struct hm_measurement {
    const struct hm_message *request;
    bool is_forecast;               /* the request has not been sent, and `report` is empty */
    struct hm_change_report report; /* only the status, the index and the address */
    uint32_t tries;                 /* of the current step */
    struct hm_instance_pager pager;
    struct hm_instances_page_query filter;
    struct affected_service *services;
    size_t service_count;
    struct new_site *sites;
    size_t site_count;
    struct hm_buf routes_request;
    bool needs_quorum;  /* the refusal ends if the control plane has no quorum */
    bool awaits_review; /* of a replacement; that review is the forecast's last step */
    struct hm_buf review_request;
};

/* ---- the instances of this host ---- */

struct hm_change_instance hm_change_selector(const struct hm_message *request,
                                             const struct hm_change_report *report)
{
    if (request->kind != HM_MSG_announce) {
        return request->change_instance;
    }
    return (struct hm_change_instance){.service = request->announce.service,
                                       .port = request->announce.port,
                                       .address = report->addr};
}

void hm_review_put_instance(struct hm_buf *body, const struct hm_announce *announce)
{
    struct hm_service instance = {.name = announce->service,
                                  .port = announce->port,
                                  .tags = announce->tags,
                                  .tags_count = announce->tags_count,
                                  .vhosts = announce->vhosts,
                                  .vhosts_count = announce->vhosts_count};
    hm_put_u8(body, '\n');
    hm_message_encode(body, &HM_MSG(host_config, .services = &instance, .services_count = 1));
}

bool hm_change_is_applied(const struct hm_message *reply)
{
    if (reply->kind != HM_MSG_change_report) {
        return false;
    }
    switch (reply->change_report.status) {
    case HM_OK:
    case HM_NOT_READY:
    case HM_TIMEOUT:
    case HM_NOT_COMMITTED:
        return true;
    default:
        return reply->change_report.index > 0;
    }
}

static bool is_listing(const struct hm_message *reply)
{
    return reply->kind == HM_MSG_instances_reply && (reply->instances_reply.status == HM_OK ||
                                                     reply->instances_reply.status == HM_NOT_FOUND);
}

/* Replaces the contents of `arena` with a copy. Returns false, with `out` empty, for an error. */
static bool copy_listing(const struct hm_message *reply, struct hm_arena *arena,
                         struct hm_instances_reply *out)
{
    HM_LOCAL(hm_buf, encoded);
    struct hm_message copy;
    hm_arena_clear(arena);
    *out = (struct hm_instances_reply){0};
    if (!is_listing(reply)) {
        return false;
    }
    hm_message_encode(&encoded, reply);
    if (hm_message_decode_first(hm_arena_copy(arena, hm_buf_view(&encoded)), arena, &copy) !=
        HM_OK) {
        return false;
    }
    *out = copy.instances_reply;
    return true;
}

static bool has_new_check(const struct hm_announce *announce, const struct hm_instance_view *old)
{
    HM_EACH(announce->tags, announce->tags_count, tag) {
        if (hm_check_tag_has_prefix(tag->name.text) &&
            !hm_name_is(&tag->name, HM_CHECK_TAG "none") &&
            !HM_FIND(old->tags, old->tags_count, known, hm_name_equal(&known->name, &tag->name))) {
            return true;
        }
    }
    return false;
}

/* Returns true if an instance that passed before the request may be about to fail its check. Any
 * other error, such as a rejected virtual host, hides the status HM_NOT_READY. */
static bool may_start_failing(const struct hm_instance_view *old, const struct hm_message *request,
                              const struct hm_change_report *report)
{
    if (request->kind != HM_MSG_announce || report->status == HM_OK || !old->passing) {
        return false;
    }
    return report->status == HM_NOT_READY || has_new_check(&request->announce, old);
}

/* Returns true if a selected instance is not yet in the state that the request leads to. */
static bool is_outdated(const struct hm_instance_view *instance, const struct hm_message *request,
                        const struct hm_change_report *report)
{
    if (request->kind != HM_MSG_announce) {
        uint8_t what = request->change_instance.what;
        return what == HM_WITHDRAW ||
               (what == HM_DRAIN && instance->condition != HM_CONDITION_DRAINING);
    }
    const struct hm_announce *announce = &request->announce;
    const struct hm_instance_facts listed = hm_instance_facts_of_view(instance);
    const struct hm_instance_facts requested = {listed.condition, announce->tags,
                                                announce->tags_count, announce->vhosts,
                                                announce->vhosts_count};
    bool is_ready = instance->passing || hm_instance_view_refuses(instance);
    return report->status == (is_ready ? HM_NOT_READY : HM_OK) ||
           !hm_instance_facts_equal(&listed, &requested);
}

/* The state is read back, because a request does not change the instances in a configuration file.
 * Returns true if another reading may have a different result. */
static bool should_read_again(const struct hm_change_effect *effect)
{
    const struct hm_message *request = effect->measurement->request;
    const struct hm_change_report *report = &effect->measurement->report;
    const struct hm_change_instance selector = hm_change_selector(request, report);
    bool may_fail_soon = HM_FIND(effect->before.instances, effect->before.instances_count, instance,
                                 hm_instance_selector_matches(&selector, instance) &&
                                     may_start_failing(instance, request, report));
    if (effect->measurement->tries >= (may_fail_soon ? FAILING_CHECK_TRIES : TRIES)) {
        return false;
    }
    return HM_FIND(
        effect->after.instances, effect->after.instances_count, instance,
        hm_instance_selector_matches(&selector, instance) &&
            ((may_fail_soon && instance->passing) || is_outdated(instance, request, report)));
}

/* ---- the rules that nginx keeps after a restore ---- */

/* See hm_undecided_services_list. May return nullptr. */
static const struct hm_outage *find_undecided(const struct hm_instances_reply *listing,
                                              const struct hm_name *service)
{
    return HM_FIND(listing->outages, listing->outages_count, entry,
                   hm_name_equal_nocase(&entry->service, service));
}

bool hm_change_effect_is_undecided(const struct hm_change_effect *effect,
                                   const struct hm_name *service)
{
    return find_undecided(&effect->after, service) != nullptr;
}

static bool may_be_false(const struct hm_change_effect *effect, const struct hm_name *service,
                         const struct hm_loss *loss)
{
    return hm_cause_is_split(loss->cause) && hm_change_effect_is_undecided(effect, service);
}

/* ---- services and their sites ---- */

struct instance_range {
    const struct hm_instance_view *items;
    size_t count;
};

static struct instance_range find_service(const struct hm_instances_reply *list,
                                          const struct hm_name *service)
{
    size_t first = HM_SEARCH(list->instances_count, at,
                             strcasecmp(list->instances[at].service.text, service->text) < 0);
    size_t end = first;
    while (end < list->instances_count &&
           hm_name_equal_nocase(&list->instances[end].service, service)) {
        end++;
    }
    return (struct instance_range){end > first ? &list->instances[first] : NULL, end - first};
}

/* Additional instances do not count, because they cause no loss. */
static bool has_changed_instance(const struct hm_change_effect *effect,
                                 const struct hm_name *service)
{
    const struct instance_range before = find_service(&effect->before, service);
    const struct instance_range after = find_service(&effect->after, service);
    size_t matched = 0;
    for (size_t i = 0; i < after.count && matched < before.count; i++) {
        const struct hm_instance_facts old_facts =
            hm_instance_facts_of_view(&before.items[matched]);
        const struct hm_instance_facts new_facts = hm_instance_facts_of_view(&after.items[i]);
        matched += hm_instance_facts_equal(&old_facts, &new_facts);
    }
    return matched < before.count;
}

static void add_instance(const struct hm_instance_view *instance, const struct hm_split *split,
                         struct hm_service_availability *out)
{
    const struct hm_instance_facts facts = hm_instance_facts_of_view(instance);
    hm_service_availability_add(out, &facts, split);
    /* An instance is listed only with the sites that have the traits which it requires. */
    unsigned traits = hm_tags_required_traits(instance->tags, instance->tags_count);
    HM_EACH(instance->sites, instance->sites_count, site) {
        if (hm_site_view_is_declared(site)) {
            hm_service_availability_declare(out, site->vhost, HM_SITE_ROLE_SITE);
        }
        hm_service_availability_grant(out, site->vhost, traits);
    }
}

static struct affected_service *find_affected(const struct hm_measurement *measurement,
                                              const struct hm_name *name)
{
    return HM_FIND(measurement->services, measurement->service_count, service,
                   hm_name_equal_nocase(&service->name, name));
}

/* Returns NULL if a listing cannot select further services. */
static struct affected_service *find_or_add_affected(struct hm_measurement *measurement,
                                                     const struct hm_name *name)
{
    struct affected_service *service = find_affected(measurement, name);
    if (!service && measurement->service_count < HM_LISTED_SERVICES_MAX) {
        service = &HM_APPEND(measurement->services, measurement->service_count);
        *service = (struct affected_service){.name = *name};
    }
    return service;
}

/* Only changed services are listed, so that renewing a TTL stays cheap in a large service. */
static void collect_changed_services(struct hm_change_effect *effect)
{
    HM_EACH(effect->before.instances, effect->before.instances_count, instance) {
        bool is_first = instance == effect->before.instances ||
                        !hm_name_equal_nocase(&instance[-1].service, &instance->service);
        if (!is_first || !has_changed_instance(effect, &instance->service)) {
            continue;
        }
        struct affected_service *service =
            find_or_add_affected(effect->measurement, &instance->service);
        if (service) {
            (void)hm_split_read(instance->split, &service->split, NULL);
        }
    }
}

/* Adds the instances of a page that `effect->before` does not stand for. */
static void add_other_instances(struct hm_change_effect *effect,
                                const struct hm_instances_reply *page)
{
    HM_EACH(effect->measurement->services, effect->measurement->service_count, service) {
        const struct instance_range own = find_service(&effect->before, &service->name);
        const struct instance_range current = find_service(page, &service->name);
        if (current.count) {
            (void)hm_split_read(current.items->split, &service->split, NULL);
        }
        HM_EACH(current.items, current.count, instance) {
            if (own.count == 0 || !hm_id_equal(&instance->host_id, &own.items->host_id)) {
                add_instance(instance, &service->split, &service->before);
                add_instance(instance, &service->split, &service->after);
            }
        }
    }
}

static void add_own_instances(const struct hm_change_effect *effect,
                              struct affected_service *service)
{
    const struct instance_range old_own = find_service(&effect->before, &service->name);
    const struct instance_range new_own = find_service(&effect->after, &service->name);
    HM_EACH(old_own.items, old_own.count, instance) {
        add_instance(instance, &service->split, &service->before);
    }
    HM_EACH(new_own.items, new_own.count, instance) {
        add_instance(instance, &service->split, &service->after);
    }
    service->route_loss = hm_availability_route_loss(&service->before, &service->after);
}

/* Returns true if the announced instance has a listed tag, but does not work. Its health then
 * explains the loss, although a preview makes the split the cause. */
static bool is_listed_but_unhealthy(const struct hm_change_effect *effect,
                                    const struct hm_split *split)
{
    const struct hm_measurement *measurement = effect->measurement;
    const struct hm_change_instance selector =
        hm_change_selector(measurement->request, &measurement->report);
    return measurement->request->kind == HM_MSG_announce &&
           HM_FIND(effect->after.instances, effect->after.instances_count, instance,
                   hm_instance_selector_matches(&selector, instance) &&
                       !hm_condition_is_working(hm_instance_facts_of_view(instance).condition) &&
                       !hm_split_excludes(split, instance->tags, instance->tags_count));
}

/* Sets the refusal of a forecast, or the outage of a measurement, for the first loss that a split
 * causes. `path` may be empty. */
static void judge_loss(struct hm_change_effect *effect, const struct affected_service *service,
                       const struct hm_loss *loss, struct hm_bytes path)
{
    if (!effect->guards_split || effect->refusal.size || effect->split_outage.size ||
        !hm_loss_refuses(HM_REVIEWED_INSTANCE_CHANGE, loss)) {
        return;
    }
    if (effect->measurement->is_forecast) {
        hm_split_refusal_describe(&service->name, &service->split, loss->vhost, path,
                                  &effect->refusal);
        effect->measurement->needs_quorum =
            !hm_loss_refuses_without_quorum(HM_REVIEWED_INSTANCE_CHANGE, loss);
    } else if (!is_listed_but_unhealthy(effect, &service->split)) {
        hm_split_outage_describe(&service->name, &service->split, loss->vhost, path,
                                 &effect->split_outage);
    }
}

static void find_reported_losses(const struct affected_service *service, struct hm_losses *out)
{
    HM_LOCAL(hm_losses, all);
    hm_availability_losses(&service->before, &service->after, &all);
    HM_EACH(all.items, all.count, loss) {
        if (hm_loss_is_reported(loss)) {
            HM_APPEND(out->items, out->count) = *loss;
        }
    }
}

static void add_losses(struct hm_change_effect *effect, const struct affected_service *service)
{
    HM_LOCAL(hm_losses, losses);
    find_reported_losses(service, &losses);
    hm_show_losses(&service->name, &losses, effect->losses);
    HM_EACH(losses.items, losses.count, loss) {
        if (may_be_false(effect, &service->name, loss)) {
            continue;
        }
        hm_loss_describe(effect->measurement->request, &service->name, loss, &effect->warnings);
        judge_loss(effect, service, loss, hm_bytes_of_text(""));
    }
}

/* ---- names that a new site takes from a wildcard ---- */

static bool announces_vhost(const struct hm_instance_view *instance, struct hm_bytes vhost)
{
    return HM_FIND(instance->vhosts, instance->vhosts_count, own, hm_bytes_equal(own->name, vhost));
}

static bool is_below_wildcard(struct hm_bytes vhost, struct hm_bytes wildcard)
{
    if (wildcard.size < 2 || wildcard.data[0] != '*' || vhost.size < wildcard.size ||
        hm_bytes_equal(vhost, wildcard)) {
        return false;
    }
    size_t size = wildcard.size - 1;
    return memcmp(vhost.data + vhost.size - size, wildcard.data + 1, size) == 0;
}

static bool has_loss(const struct hm_change_effect *effect, struct hm_bytes vhost)
{
    const json_t *loss;
    size_t i;
    json_array_foreach(effect->losses, i, loss) {
        if (hm_bytes_equal(hm_bytes_of_text(hm_json_text_at(loss, "site")), vhost)) {
            return true;
        }
    }
    return false;
}

static void collect_new_sites(struct hm_change_effect *effect)
{
    struct hm_measurement *measurement = effect->measurement;
    HM_EACH(effect->after.instances, effect->after.instances_count, own) {
        const struct instance_range before = find_service(&effect->before, &own->service);
        HM_EACH(own->sites, own->sites_count, site) {
            if (site->verdict == HM_VERDICT_UNAVAILABLE && announces_vhost(own, site->vhost) &&
                !HM_FIND(before.items, before.count, old, announces_vhost(old, site->vhost))) {
                HM_APPEND(measurement->sites, measurement->site_count) =
                    (struct new_site){.instance = own, .site = site};
            }
        }
    }
}

static void survey_wildcards(struct new_site *added, const struct hm_instances_reply *page)
{
    struct hm_bytes vhost = added->site->vhost;
    HM_EACH(page->instances, page->instances_count, instance) {
        if (!hm_id_equal(&instance->host_id, &added->instance->host_id) &&
            announces_vhost(instance, vhost)) {
            added->has_other_host = true;
        }
        HM_EACH(instance->sites, instance->sites_count, site) {
            if (is_below_wildcard(vhost, site->vhost) && site->vhost.size > added->wildcard_size) {
                added->wildcard_size = site->vhost.size;
                added->wildcard_works = site->verdict != HM_VERDICT_UNAVAILABLE;
            }
        }
    }
}

static void add_wildcard_loss(struct hm_change_effect *effect, const struct new_site *added)
{
    struct hm_loss loss = {.vhost = added->site->vhost, .cause = hm_site_view_cause(added->site)};
    if (added->has_other_host || !added->wildcard_works || has_loss(effect, loss.vhost) ||
        may_be_false(effect, &added->instance->service, &loss)) {
        return;
    }
    hm_show_losses(&added->instance->service, &(struct hm_losses){&loss, 1}, effect->losses);
    hm_wildcard_loss_describe(&loss, &effect->warnings);
}

/* ---- routes ---- */

/* If a route points to the service, its instances without --vhost serve no undeclared name (rule
 * 2). Listings do not show routes. */
static void note_route(struct affected_service *service)
{
    service->before.is_declared = true;
    service->after.is_declared = true;
}

static bool depends_on_routes(const struct affected_service *service)
{
    HM_LOCAL(hm_losses, known);
    HM_LOCAL(hm_losses, routed);
    struct affected_service target = *service;
    note_route(&target);
    find_reported_losses(service, &known);
    find_reported_losses(&target, &routed);
    return hm_loss_is_reported(&service->route_loss) || known.count != routed.count ||
           HM_FIND(known.items, known.count, loss,
                   loss->cause != routed.items[loss - known.items].cause ||
                       !hm_bytes_equal(loss->vhost, routed.items[loss - known.items].vhost));
}

/* Takes the target from a line of the reply to HM_ROUTES_TO_SERVICES_REQUEST. May return NULL. */
static struct affected_service *take_target(const struct hm_change_effect *effect,
                                            struct hm_bytes *line)
{
    struct hm_name name;
    return hm_text_name(line, &name) ? find_affected(effect->measurement, &name) : NULL;
}

static void add_route_loss(struct hm_change_effect *effect, struct hm_bytes line)
{
    const struct affected_service *target = take_target(effect, &line);
    if (!target || !hm_loss_is_reported(&target->route_loss) ||
        may_be_false(effect, &target->name, &target->route_loss)) {
        return;
    }
    struct hm_loss loss = target->route_loss;
    loss.vhost = hm_text_word(&line);
    struct hm_bytes path = hm_text_word(&line);
    judge_loss(effect, target, &loss, path);
    hm_show_losses(&target->name, &(struct hm_losses){&loss, 1}, effect->losses);
    json_object_set_new(json_array_get(effect->losses, json_array_size(effect->losses) - 1), "path",
                        hm_json_text(path));
    hm_route_loss_describe(&target->name, &loss, path, &effect->warnings);
}

/* ---- the steps, from the last to the first ---- */

static void enter_step(struct hm_change_effect *effect, enum hm_effect_step step)
{
    effect->step = step;
    effect->measurement->tries = 0;
    hm_instance_pager_fini(&effect->measurement->pager);
}

static void discard_losses(struct hm_change_effect *effect)
{
    effect->step = HM_EFFECT_STEP_IDLE;
    json_decref(effect->losses);
    effect->losses = NULL;
    hm_buf_clear(&effect->warnings);
    hm_buf_clear(&effect->refusal);
    hm_buf_clear(&effect->split_outage);
}

/* The losses of an undecided service are unknown, so a warning takes their place. */
static void warn_undecided(struct hm_change_effect *effect)
{
    HM_EACH(effect->after.outages, effect->after.outages_count, undecided) {
        if (effect->service.size || find_affected(effect->measurement, &undecided->service)) {
            hm_undecided_losses_describe(undecided, &effect->warnings);
            json_decref(effect->losses);
            effect->losses = nullptr;
        }
    }
}

/* Replaces the losses. `routes` has the lines of the reply to HM_ROUTES_TO_SERVICES_REQUEST. */
static void list_losses(struct hm_change_effect *effect, struct hm_bytes routes)
{
    const struct hm_measurement *measurement = effect->measurement;
    discard_losses(effect);
    effect->losses = json_array();
    for (struct hm_bytes rest = routes, line; hm_text_line(&rest, &line);) {
        struct affected_service *target = take_target(effect, &line);
        if (target) {
            note_route(target);
        }
    }
    HM_EACH(measurement->services, measurement->service_count, service) {
        add_losses(effect, service);
    }
    HM_EACH(measurement->sites, measurement->site_count, added) {
        add_wildcard_loss(effect, added);
    }
    for (struct hm_bytes rest = routes, line; hm_text_line(&rest, &line);) {
        add_route_loss(effect, line);
    }
    warn_undecided(effect);
}

static void accept_review(struct hm_change_effect *effect, const struct hm_message *reply)
{
    effect->step = HM_EFFECT_STEP_IDLE;
    if (reply->kind == HM_MSG_answer && reply->answer.status == HM_OK && reply->answer.data.size) {
        hm_replacement_refusal_describe(&effect->measurement->request->announce, reply->answer.data,
                                        &effect->refusal);
    }
}

/* A control node reviews a replacement that all other steps have passed, even if a listing has
 * failed. That node applies its own knowledge of the quorum, so no step follows. */
static void enter_review_if_due(struct hm_change_effect *effect)
{
    struct hm_measurement *measurement = effect->measurement;
    if (effect->step != HM_EFFECT_STEP_IDLE || effect->refusal.size || !measurement ||
        !measurement->awaits_review) {
        return;
    }
    measurement->awaits_review = false;
    hm_buf_append_text(&measurement->review_request, effect->before.instances->host.text);
    hm_review_put_instance(&measurement->review_request, &measurement->request->announce);
    effect->step = HM_EFFECT_STEP_REVIEW;
}

/* A node can list instances without a quorum, but the operator could not change the split. */
static void accept_quorum(struct hm_change_effect *effect, const struct hm_message *reply)
{
    effect->step = HM_EFFECT_STEP_IDLE;
    if (reply->kind != HM_MSG_control_reply || reply->control_reply.status != HM_OK) {
        hm_buf_clear(&effect->refusal);
    }
}

static enum hm_effect_step step_after_losses(const struct hm_change_effect *effect)
{
    bool checks_quorum = effect->refusal.size && effect->measurement->needs_quorum;
    return checks_quorum ? HM_EFFECT_STEP_QUORUM : HM_EFFECT_STEP_IDLE;
}

static void accept_routes(struct hm_change_effect *effect, const struct hm_message *reply)
{
    bool is_answer = reply->kind == HM_MSG_answer;
    if (is_answer && reply->answer.status == HM_BUSY && ++effect->measurement->tries < TRIES) {
        effect->pause_ms = effect->measurement->tries * TRY_MS;
        return;
    }
    if (is_answer && reply->answer.status == HM_OK) {
        list_losses(effect, reply->answer.data);
    }
    effect->step = step_after_losses(effect);
}

static void finish_wildcards(struct hm_change_effect *effect)
{
    struct hm_measurement *measurement = effect->measurement;
    list_losses(effect, hm_bytes_of_text(""));
    enum hm_effect_step next = step_after_losses(effect);
    hm_buf_printf(&measurement->routes_request, "%llu",
                  (unsigned long long)measurement->report.index);
    HM_EACH(measurement->services, measurement->service_count, service) {
        if (depends_on_routes(service)) {
            hm_buf_printf(&measurement->routes_request, " %s", service->name.text);
            next = HM_EFFECT_STEP_ROUTES;
        }
    }
    enter_step(effect, next);
}

static void finish_services(struct hm_change_effect *effect)
{
    struct hm_measurement *measurement = effect->measurement;
    HM_EACH(measurement->services, measurement->service_count, service) {
        add_own_instances(effect, service);
    }
    if (!measurement->is_forecast) {
        collect_new_sites(effect);
    }
    /* Any service can own a wildcard. */
    measurement->filter = (struct hm_instances_page_query){0};
    enter_step(effect, HM_EFFECT_STEP_WILDCARDS);
    if (measurement->site_count == 0) {
        finish_wildcards(effect);
    }
}

static void accept_page(struct hm_change_effect *effect, const struct hm_message *reply)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_measurement *measurement = effect->measurement;
    const struct hm_message page = hm_instance_pager_accept(&measurement->pager, reply, &arena);
    if (!is_listing(&page)) {
        discard_losses(effect);
    } else if (effect->step == HM_EFFECT_STEP_SERVICES) {
        add_other_instances(effect, &page.instances_reply);
        struct hm_instances_page_query *filter = &measurement->filter;
        filter->max_count = 0;
        HM_FILTER(filter->services, filter->services_count, service,
                  !hm_instances_have_twins(&effect->before, &service->name, &page.instances_reply));
        if (measurement->pager.is_done || filter->services_count == 0) {
            finish_services(effect);
        }
    } else {
        HM_EACH(measurement->sites, measurement->site_count, added) {
            survey_wildcards(added, &page.instances_reply);
        }
        if (measurement->pager.is_done) {
            finish_wildcards(effect);
        }
    }
}

static void compare_listings(struct hm_change_effect *effect)
{
    struct hm_measurement *measurement = effect->measurement;
    collect_changed_services(effect);
    if (measurement->service_count == 0) {
        finish_services(effect);
        return;
    }
    struct hm_instances_page_query *filter = &measurement->filter;
    filter->services =
        hm_arena_alloc(&effect->after_arena, measurement->service_count, sizeof *filter->services);
    HM_EACH(measurement->services, measurement->service_count, service) {
        filter->services[filter->services_count++].name = service->name;
    }
    filter->max_count = FIRST_PAGE_ENTRIES;
    enter_step(effect, HM_EFFECT_STEP_SERVICES);
}

static void accept_result(struct hm_change_effect *effect, const struct hm_message *reply)
{
    struct hm_measurement *measurement = effect->measurement;
    if (!copy_listing(reply, &effect->after_arena, &effect->after)) {
        discard_losses(effect);
        return;
    }
    measurement->tries++;
    if (should_read_again(effect)) {
        effect->pause_ms = measurement->tries * TRY_MS;
        return;
    }
    compare_listings(effect);
}

static void accept_fixed(struct hm_change_effect *effect, const struct hm_message *reply)
{
    if (reply->kind == HM_MSG_answer && reply->answer.status == HM_OK) {
        effect->after = hm_change_forecast(&effect->before, effect->measurement->request,
                                           reply->answer.data, &effect->after_arena);
    }
    compare_listings(effect);
}

static void free_measurement(struct hm_measurement *measurement)
{
    if (!measurement) {
        return;
    }
    HM_EACH(measurement->services, measurement->service_count, service) {
        hm_service_availability_fini(&service->before);
        hm_service_availability_fini(&service->after);
    }
    hm_free(measurement->services);
    hm_free(measurement->sites);
    hm_instance_pager_fini(&measurement->pager);
    hm_buf_fini(&measurement->routes_request);
    hm_buf_fini(&measurement->review_request);
    hm_free(measurement);
}

void hm_change_effect_start_before(struct hm_change_effect *effect, const struct hm_name *service)
{
    effect->service = *service;
    effect->step = HM_EFFECT_STEP_BEFORE;
}

static void start_measurement(struct hm_change_effect *effect, const struct hm_message *request)
{
    discard_losses(effect);
    free_measurement(effect->measurement);
    effect->measurement = hm_alloc(1, sizeof *effect->measurement);
    *effect->measurement = (struct hm_measurement){.request = request};
}

void hm_change_effect_start_forecast(struct hm_change_effect *effect,
                                     const struct hm_message *request, bool edits_config)
{
    bool has_split = effect->before.instances_count && effect->before.instances->split.size;
    const struct hm_outage *undecided = find_undecided(&effect->before, &effect->service);
    effect->guards_split = effect->service.size > 0;
    bool is_announcement = request->kind == HM_MSG_announce;
    if (!effect->guards_split || (!has_split && !undecided && !is_announcement)) {
        return;
    }
    start_measurement(effect, request);
    effect->measurement->is_forecast = true;
    effect->after =
        hm_change_forecast(&effect->before, request, (struct hm_bytes){}, &effect->after_arena);
    if (!has_changed_instance(effect, &effect->service)) {
        return; /* renewing a TTL must stay cheap */
    }
    effect->measurement->awaits_review = is_announcement;
    if (undecided) {
        hm_undecided_refusal_describe(&effect->service, undecided, &effect->refusal);
        effect->step = HM_EFFECT_STEP_QUORUM;
    } else if (has_split && (edits_config || hm_change_is_drain(request))) {
        compare_listings(effect);
    } else if (has_split) {
        effect->step = HM_EFFECT_STEP_FIXED;
    }
    enter_review_if_due(effect);
}

void hm_change_effect_start_after(struct hm_change_effect *effect, const struct hm_message *request,
                                  const struct hm_change_report *report)
{
    if (!effect->knows_before) {
        return;
    }
    start_measurement(effect, request);
    effect->measurement->report = (struct hm_change_report){
        .status = report->status, .index = report->index, .addr = report->addr};
    effect->step = HM_EFFECT_STEP_AFTER;
}

bool hm_change_effect_next_query(const struct hm_change_effect *effect, struct hm_message *query)
{
    const struct hm_measurement *measurement = effect->measurement;
    switch (effect->step) {
    case HM_EFFECT_STEP_BEFORE:
    case HM_EFFECT_STEP_AFTER:
        *query = HM_MSG(own_instances_query, .service = effect->service);
        return true;
    case HM_EFFECT_STEP_SERVICES:
    case HM_EFFECT_STEP_WILDCARDS:
        *query = hm_instance_pager_next_query(&measurement->pager, &measurement->filter);
        return true;
    case HM_EFFECT_STEP_ROUTES:
        *query = HM_MSG(
            role_call, .role = hm_name_of("control"), .number = HM_ROUTES_TO_SERVICES_REQUEST,
            .body = hm_buf_view(&measurement->routes_request), .timeout_ms = ROLE_TIMEOUT_MS);
        return true;
    case HM_EFFECT_STEP_FIXED:
        *query = HM_MSG(role_call, .role = hm_name_of("host"), .number = HM_FIXED_INSTANCES_REQUEST,
                        .body = hm_name_bytes(&effect->service), .timeout_ms = ROLE_TIMEOUT_MS);
        return true;
    case HM_EFFECT_STEP_QUORUM:
        *query = HM_MSG(control_query);
        return true;
    case HM_EFFECT_STEP_REVIEW:
        *query = HM_MSG(
            role_call, .role = hm_name_of("control"), .number = HM_REPLACEMENT_REVIEW_REQUEST,
            .body = hm_buf_view(&measurement->review_request), .timeout_ms = ROLE_TIMEOUT_MS);
        return true;
    default:
        return false;
    }
}

void hm_change_effect_accept(struct hm_change_effect *effect, const struct hm_message *reply)
{
    effect->pause_ms = 0;
    switch (effect->step) {
    case HM_EFFECT_STEP_BEFORE:
        effect->knows_before = copy_listing(reply, &effect->arena, &effect->before);
        effect->step = HM_EFFECT_STEP_IDLE;
        break;
    case HM_EFFECT_STEP_AFTER:
        accept_result(effect, reply);
        break;
    case HM_EFFECT_STEP_SERVICES:
    case HM_EFFECT_STEP_WILDCARDS:
        accept_page(effect, reply);
        break;
    case HM_EFFECT_STEP_ROUTES:
        accept_routes(effect, reply);
        break;
    case HM_EFFECT_STEP_FIXED:
        accept_fixed(effect, reply);
        break;
    case HM_EFFECT_STEP_QUORUM:
        accept_quorum(effect, reply);
        break;
    case HM_EFFECT_STEP_REVIEW:
        accept_review(effect, reply);
        break;
    case HM_EFFECT_STEP_IDLE:
        break;
    }
    enter_review_if_due(effect);
}

void hm_change_effect_fini(struct hm_change_effect *effect)
{
    free_measurement(effect->measurement);
    json_decref(effect->losses);
    hm_buf_fini(&effect->warnings);
    hm_buf_fini(&effect->refusal);
    hm_buf_fini(&effect->split_outage);
    hm_arena_fini(&effect->after_arena);
    hm_arena_fini(&effect->arena);
}
