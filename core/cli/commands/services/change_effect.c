#include "core/cli/commands/services/change_effect.h"

#include "core/service/availability_text.h"
#include "core/service/check_tag.h"
#include "core/service/instance_pager.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

/* Limits how long an unreachable control plane delays a change. */
#define QUERY_MS 2000u
/* The node that answers may not have seen the change yet. Each pause is TRY_MS longer. */
#define TRIES  6
#define TRY_MS 50
/* An instance whose new check has failed stays healthy until the check has failed three times. */
#define FAILING_CHECK_TRIES 12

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

bool hm_change_selects(const struct hm_change_instance *selector,
                       const struct hm_instance_view *instance)
{
    return (selector->port == 0 || instance->addr.port == selector->port) &&
           (hm_addr_is_none(&selector->address) ||
            hm_addr_same_ip(&selector->address, &instance->addr));
}

/* Returns false, with `out` empty, if the query fails. */
static bool query_instances(struct hm_client *client, const struct hm_message *query,
                            struct hm_arena *arena, struct hm_instances_reply *out)
{
    struct hm_message reply;
    bool is_listed =
        hm_control_request(&client->control, query, hm_min(client->timeout_ms, QUERY_MS),
                           HM_MSG_instances_reply, arena, &reply) == HM_OK &&
        (reply.instances_reply.status == HM_OK || reply.instances_reply.status == HM_NOT_FOUND);
    *out = is_listed ? reply.instances_reply : (struct hm_instances_reply){0};
    return is_listed;
}

void hm_change_effect_begin(struct hm_change_effect *effect, struct hm_client *client,
                            const struct hm_name *service)
{
    effect->service = *service;
    effect->knows_before = query_instances(
        client, &HM_MSG(own_instances_query, .service = *service), &effect->arena, &effect->before);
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
    return report->status == (instance->passing ? HM_NOT_READY : HM_OK) ||
           !hm_instance_facts_equal(&listed, &requested);
}

/* Reads the state back, because a request does not change the instances in a configuration file. */
static bool query_result(struct hm_change_effect *effect, struct hm_client *client,
                         const struct hm_message *request, const struct hm_change_report *report)
{
    const struct hm_change_instance selector = hm_change_selector(request, report);
    const struct hm_message query = HM_MSG(own_instances_query, .service = effect->service);
    bool may_fail_soon = HM_FIND(effect->before.instances, effect->before.instances_count, instance,
                                 hm_change_selects(&selector, instance) &&
                                     may_start_failing(instance, request, report));
    int tries_max = may_fail_soon ? FAILING_CHECK_TRIES : TRIES;
    for (int tries = 0; tries < tries_max; tries++) {
        (void)poll(NULL, 0, tries * TRY_MS);
        hm_arena_clear(&effect->after_arena);
        if (!query_instances(client, &query, &effect->after_arena, &effect->after)) {
            return false;
        }
        if (!HM_FIND(effect->after.instances, effect->after.instances_count, instance,
                     hm_change_selects(&selector, instance) &&
                         ((may_fail_soon && instance->passing) ||
                          is_outdated(instance, request, report)))) {
            break;
        }
    }
    return true;
}

/* ---- losses ---- */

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
    HM_EACH(instance->sites, instance->sites_count, site) {
        hm_service_availability_grant(out, site->vhost);
    }
    if (instance->verdict == HM_VERDICT_UNKNOWN) { /* release 1.1 does not list the grants */
        HM_EACH(instance->vhosts, instance->vhosts_count, vhost) {
            hm_service_availability_grant(out, vhost->name);
        }
    }
}

/* Adds the splits and ranks that a listing of release 1.1 lacks. The splits are allocated in
 * `arena`. Returns false if a query fails. */
static bool add_missing_splits(struct hm_client *client, struct hm_instances_reply *list,
                               struct hm_arena *arena)
{
    const uint32_t timeout_ms = hm_min(client->timeout_ms, QUERY_MS);
    const struct hm_name *queried = NULL;
    struct hm_message reply = {.kind = HM_MSG_NONE};
    struct hm_split split = {0};
    HM_EACH(list->instances, list->instances_count, instance) {
        if (instance->rank != HM_RANK_UNKNOWN) {
            continue;
        }
        if (!queried || !hm_name_equal_nocase(queried, &instance->service)) {
            queried = &instance->service;
            const struct hm_message query = hm_split_query(queried, timeout_ms / 2, arena);
            if (hm_control_request(&client->control, &query, timeout_ms, HM_MSG_answer, arena,
                                   &reply) != HM_OK ||
                reply.answer.status != HM_OK) {
                return false;
            }
            (void)hm_split_read(reply.answer.data, &split, NULL);
        }
        const struct hm_instance_facts facts = hm_instance_facts_of_view(instance);
        instance->split = reply.answer.data;
        instance->rank = (uint8_t)hm_instance_rank(&facts, &split, (struct hm_bytes){0});
    }
    return true;
}

static void describe_loss(const struct hm_name *service, const struct hm_loss *loss,
                          struct hm_buf *out)
{
    hm_buf_printf(out, "no instance of %s is left", service->text);
    if (loss->vhost.size) {
        hm_buf_printf(out, " for %.*s, so the site", HM_TEXT(loss->vhost));
    } else {
        hm_buf_append_text(out, " for new clients, so the service");
    }
    hm_buf_printf(out, " is unavailable: %s. %s\n", hm_cause_text(loss->cause),
                  hm_cause_remedy(loss->cause));
}

/* Compares the old and the new instances of this host, each together with the current instances of
 * the other hosts in `all`. The service had an instance on this host. */
static void add_losses(struct hm_change_effect *effect, const struct hm_name *service,
                       const struct hm_instances_reply *all)
{
    HM_LOCAL(hm_service_availability, before);
    HM_LOCAL(hm_service_availability, after);
    HM_LOCAL(hm_losses, losses);
    const struct instance_range old_own = find_service(&effect->before, service);
    const struct instance_range new_own = find_service(&effect->after, service);
    const struct instance_range current = find_service(all, service);
    struct hm_split split;
    (void)hm_split_read(current.count ? current.items->split : old_own.items->split, &split, NULL);
    HM_EACH(old_own.items, old_own.count, instance) {
        add_instance(instance, &split, &before);
    }
    HM_EACH(new_own.items, new_own.count, instance) {
        add_instance(instance, &split, &after);
    }
    HM_EACH(current.items, current.count, instance) {
        if (!hm_id_equal(&instance->host_id, &old_own.items->host_id)) {
            add_instance(instance, &split, &before);
            add_instance(instance, &split, &after);
        }
    }
    hm_availability_losses(&before, &after, &losses);
    hm_show_losses(service, &losses, effect->losses);
    HM_EACH(losses.items, losses.count, loss) {
        describe_loss(service, loss, &effect->warnings);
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

/* Returns true if a working wildcard would serve `vhost` without the host of `own`. */
static bool hides_working_wildcard(const struct hm_instance_view *own, struct hm_bytes vhost,
                                   const struct hm_instances_reply *all)
{
    const struct hm_site_view *closest = NULL;
    HM_EACH(all->instances, all->instances_count, instance) {
        if (!hm_id_equal(&instance->host_id, &own->host_id) && announces_vhost(instance, vhost)) {
            return false;
        }
        HM_EACH(instance->sites, instance->sites_count, site) {
            if (is_below_wildcard(vhost, site->vhost) &&
                (!closest || site->vhost.size > closest->vhost.size)) {
                closest = site;
            }
        }
    }
    return closest && closest->verdict != HM_VERDICT_UNAVAILABLE;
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

/* Adds the new, unavailable sites of this host that hide a working wildcard. Any service can own
 * the wildcard, so all services are listed, but only if there is a new, unavailable site. Returns
 * false if that query fails. */
static bool add_wildcard_losses(struct hm_change_effect *effect, struct hm_client *client)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_instances_reply all = {0};
    HM_EACH(effect->after.instances, effect->after.instances_count, own) {
        const struct instance_range before = find_service(&effect->before, &own->service);
        HM_EACH(own->sites, own->sites_count, site) {
            if (site->verdict != HM_VERDICT_UNAVAILABLE || !announces_vhost(own, site->vhost) ||
                HM_FIND(before.items, before.count, old, announces_vhost(old, site->vhost)) ||
                has_loss(effect, site->vhost)) {
                continue;
            }
            if (all.instances_count == 0 &&
                !query_instances(client, &HM_MSG(instances_page_query), &arena, &all)) {
                return false;
            }
            if (hides_working_wildcard(own, site->vhost, &all)) {
                struct hm_loss loss = {site->vhost, (enum hm_cause)site->cause};
                hm_show_losses(&own->service, &(struct hm_losses){&loss, 1}, effect->losses);
                hm_buf_printf(&effect->warnings,
                              "site %.*s takes precedence over a working wildcard, but is "
                              "unavailable: %s. %s\n",
                              HM_TEXT(site->vhost), hm_cause_text(loss.cause),
                              hm_cause_remedy(loss.cause));
            }
        }
    }
    return true;
}

/* ---- the whole effect ---- */

void hm_change_effect_measure(struct hm_change_effect *effect, struct hm_client *client,
                              const struct hm_message *request,
                              const struct hm_change_report *report)
{
    HM_LOCAL(hm_arena, arena);
    json_decref(effect->losses);
    effect->losses = NULL;
    hm_buf_clear(&effect->warnings);
    if (!effect->knows_before || !query_result(effect, client, request, report)) {
        return;
    }
    /* Only changed services are listed, so that renewing a TTL stays cheap in a large service. */
    struct hm_message query = HM_MSG(instances_page_query);
    struct hm_instances_page_query *changed = &query.instances_page_query;
    changed->services = hm_arena_alloc(&arena, HM_LISTED_SERVICES_MAX, sizeof *changed->services);
    HM_EACH(effect->before.instances, effect->before.instances_count, instance) {
        bool is_first = instance == effect->before.instances ||
                        !hm_name_equal_nocase(&instance[-1].service, &instance->service);
        if (is_first && changed->services_count < HM_LISTED_SERVICES_MAX &&
            has_changed_instance(effect, &instance->service)) {
            changed->services[changed->services_count++].name = instance->service;
        }
    }
    struct hm_instances_reply all = {0};
    if (changed->services_count &&
        (!query_instances(client, &query, &arena, &all) ||
         !add_missing_splits(client, &all, &arena) ||
         !add_missing_splits(client, &effect->after, &effect->after_arena))) {
        return;
    }
    effect->losses = json_array();
    HM_EACH(changed->services, changed->services_count, service) {
        add_losses(effect, &service->name, &all);
    }
    if (!add_wildcard_losses(effect, client)) {
        json_decref(effect->losses);
        effect->losses = NULL;
    }
}

void hm_change_effect_warn(const struct hm_change_effect *effect)
{
    fflush(stdout); /* the warnings follow the report */
    for (struct hm_bytes text = hm_buf_view(&effect->warnings), line; hm_text_line(&text, &line);) {
        hm_print_error("warning: %.*s", HM_TEXT(line));
    }
}

void hm_change_effect_fini(struct hm_change_effect *effect)
{
    json_decref(effect->losses);
    hm_buf_fini(&effect->warnings);
    hm_arena_fini(&effect->after_arena);
    hm_arena_fini(&effect->arena);
}
