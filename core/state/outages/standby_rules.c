#include "core/state/outages/standby_rules.h"

#include "core/service/lost_instance.h"
#include "core/service/site_selection.h"
#include "core/service/tags/shutdown_tag.h"
#include "core/state/change_batch.h"
#include "core/state/membership/departures.h"
#include "core/state/outages/outage_records.h"
#include "core/state/sites/declared_sites.h"
#include "core/state/state_internal.h"

#define HM_INSTANCE_REMOVALS_MAX 4096u /* the oldest records are evicted */
/* An eviction makes room for this many records, so that a mass failure needs few evictions. */
#define EVICTION_BATCH 512u

/* The replacement of a host's config. */
struct replacement {
    const struct hm_state *state;
    struct hm_name host;
    enum hm_instance_removal_kind absence; /* what it means that an instance is gone */
    enum hm_instance_removal_kind drain;   /* what it means that an instance is drained */
    struct hm_host_config before;
    struct hm_host_config after;
    struct hm_name *lost_services; /* the services that keep a standby, and lose an instance */
    size_t lost_count;
    struct hm_change_batch batch;
};

static void replacement_fini(struct replacement *replacement)
{
    hm_free(replacement->lost_services);
    hm_change_batch_fini(&replacement->batch);
}

/* ---- configs ---- */

static struct hm_host_config read_config(struct hm_bytes bytes, struct hm_arena *arena)
{
    struct hm_host_config config = {0};
    (void)hm_shares_read_config(bytes, arena, &config);
    return config;
}

static bool is_of_service(const struct hm_service *instance, const struct hm_name *service)
{
    return hm_name_equal_nocase(&instance->name, service);
}

static size_t count_drained(const struct hm_host_config *config, const struct hm_name *service)
{
    return HM_SUM(config->services, config->services_count, instance,
                  hm_instance_is_standby(instance) && is_of_service(instance, service));
}

/* An empty `vhost` stands for the absence of virtual hosts. */
static bool serves_vhost(const struct hm_records *records, const struct hm_service *instance,
                         struct hm_bytes vhost)
{
    if (vhost.size == 0) {
        return instance->vhosts_count == 0;
    }
    const struct hm_instance_scope scope = hm_service_scope(instance, false);
    const struct hm_destination site = {vhost,
                                        scope.required ? hm_site_traits_of(records, vhost) : 0};
    return scope.vhost_count > 0 && hm_instance_serves(&scope, &site);
}

/* Returns the number of virtual hosts of an instance; the absence of virtual hosts counts as one.
 */
static uint32_t count_vhosts(const struct hm_service *instance)
{
    return hm_max(instance->vhosts_count, 1u);
}

static struct hm_bytes vhost_at(const struct hm_service *instance, uint32_t index)
{
    return instance->vhosts_count ? instance->vhosts[index].name : (struct hm_bytes){0};
}

/* ---- records ---- */

/* A withdrawal leaves no record for a name that is not declared, because previews come and go. */
static void put_removal(const struct hm_records *records, struct hm_bytes key,
                        struct hm_instance_removal removal, struct hm_change_batch *batch)
{
    if (removal.kind == HM_INSTANCE_WITHDRAWN && !hm_instance_removal_is_declared(records, key)) {
        hm_change_batch_delete(batch, hm_records_of(records, HM_SCOPE_INSTANCE_REMOVALS, key));
        return;
    }
    HM_LOCAL(hm_buf, value);
    hm_instance_removal_write(&removal, &value);
    hm_change_batch_put(batch, HM_SCOPE_INSTANCE_REMOVALS, key, hm_buf_view(&value));
}

static void note_removal(struct replacement *replacement, const struct hm_name *service,
                         struct hm_bytes vhost, struct hm_instance_removal removal)
{
    HM_LOCAL(hm_buf, key);
    hm_instance_removal_write_key(service, vhost, &key);
    put_removal(&replacement->state->view.records, hm_buf_view(&key), removal, &replacement->batch);
}

static struct hm_instance_removal make_removal(const struct replacement *replacement,
                                               enum hm_instance_removal_kind kind)
{
    return (struct hm_instance_removal){kind, replacement->host,
                                        replacement->state->view.index + 1};
}

/* Turns the failures of a host among these records into withdrawals. */
static void end_failure(const struct hm_records *records, struct hm_range range,
                        const struct hm_name *host, struct hm_change_batch *batch)
{
    for (size_t i = range.first; i < range.end; i++) {
        struct hm_instance_removal removal = hm_instance_removal_read(records->items[i]);
        if (removal.kind == HM_INSTANCE_FAILED && hm_name_equal_nocase(&removal.host, host)) {
            removal.kind = HM_INSTANCE_WITHDRAWN;
            put_removal(records, records->items[i]->key, removal, batch);
        }
    }
}

/* A standby that is registered later can also inherit the failure that has reserved a name. */
static bool may_have_loss(const struct hm_state *state, const struct hm_name *service)
{
    struct hm_range removals = hm_instance_removals_of(&state->view.records, service);
    struct hm_range reserved = hm_records_range(&state->view.records, HM_SCOPE_RESERVED);
    return removals.first != removals.end || reserved.first != reserved.end;
}

/* Without a standby, only the records of declared sites and routes are kept. */
static void delete_undeclared_records(struct replacement *replacement,
                                      const struct hm_name *service)
{
    const struct hm_records *records = &replacement->state->view.records;
    struct hm_range all = hm_instance_removals_of(records, service);
    for (size_t i = all.first; i < all.end; i++) {
        if (!hm_instance_removal_is_declared(records, records->items[i]->key)) {
            hm_change_batch_delete(&replacement->batch, records->items[i]);
        }
    }
}

/* ---- instances that go ---- */

/* What has become of an undrained instance, with regard to one of its virtual hosts. */
enum fate { FATE_UNCHANGED, FATE_DRAINED, FATE_GONE };

static enum fate find_fate(const struct replacement *replacement, const struct hm_service *instance,
                           struct hm_bytes vhost)
{
    const struct hm_records *records = &replacement->state->view.records;
    if (!serves_vhost(records, instance, vhost)) {
        return FATE_UNCHANGED;
    }
    enum fate fate = FATE_GONE;
    HM_EACH(replacement->after.services, replacement->after.services_count, successor) {
        if (successor->port != instance->port || !is_of_service(successor, &instance->name) ||
            !serves_vhost(records, successor, vhost)) {
            continue;
        }
        if (!successor->draining) {
            return FATE_UNCHANGED;
        }
        if (hm_instance_is_standby(successor)) {
            fate = FATE_DRAINED;
        }
    }
    return fate;
}

static bool loses_vhost(const struct replacement *replacement, const struct hm_service *instance)
{
    for (uint32_t i = 0; i < count_vhosts(instance); i++) {
        if (find_fate(replacement, instance, vhost_at(instance, i)) == FATE_GONE) {
            return true;
        }
    }
    return false;
}

/* A drain needs a record only to supersede a loss. Below level 12, a loss in the same replacement
 * does not count: the journals of release 2.0, and of release 2.1 during a hold, must replay to the
 * same records. */
static bool needs_drain_record(const struct replacement *replacement, const struct hm_name *service)
{
    if (may_have_loss(replacement->state, service)) {
        return true;
    }
    return hm_state_feature(replacement->state) >= HM_FEATURE_2_1 &&
           HM_FIND(replacement->lost_services, replacement->lost_count, lost,
                   hm_name_equal_nocase(lost, service));
}

/* Records the removals with this fate. */
static void note_fates(struct replacement *replacement, const struct hm_service *instance,
                       enum fate wanted, enum hm_instance_removal_kind kind)
{
    if (kind == HM_INSTANCE_DRAINED && !needs_drain_record(replacement, &instance->name)) {
        return;
    }
    for (uint32_t i = 0; i < count_vhosts(instance); i++) {
        const struct hm_bytes vhost = vhost_at(instance, i);
        if (find_fate(replacement, instance, vhost) == wanted) {
            note_removal(replacement, &instance->name, vhost, make_removal(replacement, kind));
        }
    }
}

/* Returns true if the latest removal of the service is a loss that also concerns this name. */
static bool is_loss_recorded(const struct hm_records *records, const struct hm_name *service,
                             struct hm_bytes vhost)
{
    const struct hm_instance_removal last = hm_last_removal_of_site(records, service, vhost);
    return last.kind == HM_INSTANCE_WITHDRAWN &&
           last.index == hm_last_removal_of_service(records, service).index;
}

/* Records a loss for the standbys that are registered later. The record does not blame a host, so a
 * mass failure needs only one record. */
static void note_loss_without_standby(struct replacement *replacement,
                                      const struct hm_service *instance)
{
    const struct hm_records *records = &replacement->state->view.records;
    const struct hm_name *service = &instance->name;
    if (!hm_service_is_declared(records, service)) {
        return;
    }
    for (uint32_t i = 0; i < count_vhosts(instance); i++) {
        const struct hm_bytes vhost = vhost_at(instance, i);
        if (find_fate(replacement, instance, vhost) == FATE_GONE &&
            !is_loss_recorded(records, service, vhost)) {
            note_removal(replacement, service, vhost,
                         make_removal(replacement, HM_INSTANCE_WITHDRAWN));
        }
    }
}

static void note_old_instances(struct replacement *replacement)
{
    const struct hm_host_config *before = &replacement->before;
    HM_AUTO_FREE const struct hm_service **covered = NULL; /* undrained, and with a standby */
    size_t covered_count = 0;
    HM_EACH(before->services, before->services_count, instance) {
        const struct hm_name *service = &instance->name;
        bool keeps_standby =
            count_drained(&replacement->after, service) > 0 ||
            hm_shares_count_standbys(replacement->state, service) > count_drained(before, service);
        if (!instance->draining && keeps_standby) {
            HM_APPEND(covered, covered_count) = instance;
        } else if (!instance->draining) {
            note_loss_without_standby(replacement, instance);
        } else if (!keeps_standby) {
            delete_undeclared_records(replacement, service);
        }
    }
    HM_EACH(covered, covered_count, instance) {
        if (loses_vhost(replacement, *instance)) {
            HM_APPEND(replacement->lost_services, replacement->lost_count) = (*instance)->name;
        }
    }
    HM_EACH(covered, covered_count, instance) {
        note_fates(replacement, *instance, FATE_DRAINED, replacement->drain);
    }
    HM_EACH(covered, covered_count, instance) {
        note_fates(replacement, *instance, FATE_GONE, replacement->absence);
    }
}

/* ---- instances that come ---- */

/* Returns the failure that has left the service, or its undeclared site, without a host. Returns a
 * zeroed struct if there is no such failure. */
static struct hm_instance_removal find_failure(const struct hm_view *view,
                                               const struct hm_name *service, struct hm_bytes vhost)
{
    const struct hm_records *records = &view->records;
    const struct hm_record *record = hm_lost_service_find(records, service);
    struct hm_lost_service lost;
    if (record && hm_lost_service_read(record->value, &lost)) {
        return (struct hm_instance_removal){HM_INSTANCE_FAILED, lost.host, view->index + 1};
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_vacant_vhost reserved;
    struct hm_departure departure;
    if (hm_site_is_lost(records, vhost) && !hm_lost_site_is_dismissed(records, vhost) &&
        hm_view_reserved(view, vhost, &reserved) &&
        hm_name_equal_nocase(&reserved.service, service) &&
        hm_departure_find(records, &reserved.host, &arena, &departure)) {
        return (struct hm_instance_removal){HM_INSTANCE_FAILED, departure.name, departure.index};
    }
    return (struct hm_instance_removal){0};
}

/* The return of a host ends its own failure, but a drained instance ends no failure of another
 * host. */
static void note_new_instance(struct replacement *replacement, const struct hm_service *instance)
{
    const struct hm_view *view = &replacement->state->view;
    const struct hm_records *records = &view->records;
    for (uint32_t i = 0; hm_instance_is_standby(instance) && i < count_vhosts(instance); i++) {
        const struct hm_bytes vhost = vhost_at(instance, i);
        const struct hm_instance_removal failure = find_failure(view, &instance->name, vhost);
        if (failure.kind == HM_INSTANCE_FAILED && serves_vhost(records, instance, vhost) &&
            !hm_name_equal_nocase(&failure.host, &replacement->host)) {
            note_removal(replacement, &instance->name, vhost, failure);
        }
    }
    struct hm_range all = hm_instance_removals_of(records, &instance->name);
    if (all.first == all.end ||
        HM_FIND(replacement->before.services, replacement->before.services_count, old,
                is_of_service(old, &instance->name))) {
        return;
    }
    end_failure(records, all, &replacement->host, &replacement->batch);
}

/* ---- requests ---- */

static size_t count_records(const struct hm_state *state, const char *scope)
{
    struct hm_range all = hm_records_range(&state->view.records, scope);
    return all.end - all.first;
}

static void replace_config(struct hm_state *state, const struct hm_id *host,
                           const struct hm_name *name, struct hm_bytes config,
                           enum hm_instance_removal_kind absence, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_host_config after = read_config(config, &arena);
    if (hm_shares_count_standbys(state, NULL) == 0 &&
        count_records(state, HM_SCOPE_SITE_USES) == 0 &&
        !HM_FIND(after.services, after.services_count, instance, instance->draining)) {
        return;
    }
    HM_LOCAL(replacement, replacement);
    struct hm_host_state committed = {0};
    (void)hm_view_host(&state->view, host, &arena, &committed);
    bool is_shutdown =
        HM_FIND(after.tags, after.tags_count, tag, hm_name_is(&tag->name, HM_SHUTDOWN_TAG));
    replacement =
        (struct replacement){.state = state,
                             .host = *name,
                             .absence = absence,
                             .drain = is_shutdown ? HM_INSTANCE_FAILED : HM_INSTANCE_DRAINED,
                             .before = read_config(committed.config, &arena),
                             .after = after};
    note_old_instances(&replacement);
    HM_EACH(replacement.after.services, replacement.after.services_count, instance) {
        note_new_instance(&replacement, instance);
    }
    hm_change_batch_emit(state, &replacement.batch, out);
    if (count_records(state, HM_SCOPE_INSTANCE_REMOVALS) > HM_INSTANCE_REMOVALS_MAX) {
        hm_state_evict_oldest(state, HM_SCOPE_INSTANCE_REMOVALS,
                              HM_INSTANCE_REMOVALS_MAX - EVICTION_BATCH, out);
    }
}

void hm_standby_rules_replace_config(struct hm_state *state, const struct hm_id *host,
                                     const struct hm_name *name, struct hm_bytes config,
                                     struct hm_outcome *out)
{
    replace_config(state, host, name, config, HM_INSTANCE_WITHDRAWN, out);
}

void hm_standby_rules_fail_host(struct hm_state *state, const struct hm_id *host,
                                const struct hm_name *name, struct hm_outcome *out)
{
    replace_config(state, host, name, (struct hm_bytes){0}, HM_INSTANCE_FAILED, out);
}

void hm_standby_rules_forget(struct hm_state *state, const struct hm_name *name,
                             struct hm_outcome *out)
{
    const struct hm_records *records = &state->view.records;
    HM_LOCAL(hm_change_batch, batch);
    struct hm_range own = hm_instance_removals_of(records, name);
    for (size_t i = own.first; i < own.end; i++) {
        hm_change_batch_delete(&batch, records->items[i]);
    }
    end_failure(records, hm_records_range(records, HM_SCOPE_INSTANCE_REMOVALS), name, &batch);
    hm_change_batch_emit(state, &batch, out);
}
