#include "core/state/standby_rules.h"

#include "core/base/memory.h"
#include "core/service/lost_instance.h"
#include "core/service/shutdown_tag.h"
#include "core/state/change_batch.h"
#include "core/state/outage_records.h"
#include "core/state/state_internal.h"

#define HM_INSTANCE_REMOVALS_MAX 4096u /* the oldest records are evicted */
/* An eviction makes room for this many records, so that a mass failure needs few evictions. */
#define EVICTION_BATCH 512u

/* The replacement of a host's config. */
struct replacement {
    const struct hm_state *state;
    struct hm_name host;
    enum hm_instance_removal_kind absence; /* what it means that an instance is gone */
    bool is_shutdown;
    struct hm_host_config before;
    struct hm_host_config after;
    struct hm_change_batch batch;
};

static void replacement_fini(struct replacement *replacement)
{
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
static bool lists_vhost(const struct hm_service *instance, struct hm_bytes vhost)
{
    if (vhost.size == 0) {
        return instance->vhosts_count == 0;
    }
    return HM_FIND(instance->vhosts, instance->vhosts_count, own, hm_bytes_equal(own->name, vhost));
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
                         struct hm_bytes vhost, enum hm_instance_removal_kind kind,
                         const struct hm_name *host)
{
    const struct hm_view *view = &replacement->state->view;
    HM_LOCAL(hm_buf, key);
    hm_instance_removal_write_key(service, vhost, &key);
    put_removal(&view->records, hm_buf_view(&key),
                (struct hm_instance_removal){kind, *host, view->index + 1}, &replacement->batch);
}

static bool has_records(const struct hm_state *state, const struct hm_name *service)
{
    struct hm_range all = hm_instance_removals_of(&state->view.records, service);
    return all.first != all.end;
}

static void delete_records(const struct hm_records *records, const struct hm_name *service,
                           struct hm_change_batch *batch)
{
    struct hm_range all = hm_instance_removals_of(records, service);
    for (size_t i = all.first; i < all.end; i++) {
        hm_change_batch_delete(batch, records->items[i]);
    }
}

/* ---- instances that go ---- */

/* What has become of an undrained instance, with regard to one of its virtual hosts. */
enum fate { FATE_UNCHANGED, FATE_DRAINED, FATE_GONE };

static enum fate find_fate(const struct hm_host_config *after, const struct hm_service *instance,
                           struct hm_bytes vhost)
{
    enum fate fate = FATE_GONE;
    HM_EACH(after->services, after->services_count, successor) {
        if (successor->port != instance->port || !is_of_service(successor, &instance->name) ||
            !lists_vhost(successor, vhost)) {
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

/* Records the removals with this fate. A drain needs a record only to supersede a loss. */
static void note_fates(struct replacement *replacement, const struct hm_service *instance,
                       enum fate wanted)
{
    enum hm_instance_removal_kind kind = replacement->absence;
    if (wanted == FATE_DRAINED) {
        kind = replacement->is_shutdown ? HM_INSTANCE_FAILED : HM_INSTANCE_DRAINED;
    }
    if (kind == HM_INSTANCE_DRAINED && !has_records(replacement->state, &instance->name)) {
        return;
    }
    for (uint32_t i = 0; i < count_vhosts(instance); i++) {
        const struct hm_bytes vhost = vhost_at(instance, i);
        if (find_fate(&replacement->after, instance, vhost) == wanted) {
            note_removal(replacement, &instance->name, vhost, kind, &replacement->host);
        }
    }
}

static void note_old_instances(struct replacement *replacement)
{
    const struct hm_state *state = replacement->state;
    const struct hm_host_config *before = &replacement->before;
    HM_AUTO_FREE const struct hm_service **covered = NULL; /* undrained, and with a standby */
    size_t covered_count = 0;
    HM_EACH(before->services, before->services_count, instance) {
        uint64_t standbys = hm_shares_count_standbys(state, &instance->name);
        if (standbys == 0) {
            continue;
        }
        if (standbys + count_drained(&replacement->after, &instance->name) ==
            count_drained(before, &instance->name)) {
            delete_records(&state->view.records, &instance->name, &replacement->batch);
        } else if (!instance->draining) {
            HM_APPEND(covered, covered_count) = instance;
        }
    }
    HM_EACH(covered, covered_count, instance) {
        note_fates(replacement, *instance, FATE_DRAINED);
    }
    HM_EACH(covered, covered_count, instance) {
        note_fates(replacement, *instance, FATE_GONE);
    }
}

/* ---- instances that come ---- */

/* The return of a host ends its own failure, but a drained instance ends no failure of another
 * host. */
static void note_new_instance(struct replacement *replacement, const struct hm_service *instance)
{
    const struct hm_records *records = &replacement->state->view.records;
    const struct hm_record *record = hm_lost_service_find(records, &instance->name);
    struct hm_lost_service lost;
    bool has_other_failed = record && hm_lost_service_read(record->value, &lost) &&
                            !hm_name_equal_nocase(&lost.host, &replacement->host);
    if (has_other_failed && hm_instance_is_standby(instance)) {
        for (uint32_t i = 0; i < count_vhosts(instance); i++) {
            note_removal(replacement, &instance->name, vhost_at(instance, i), HM_INSTANCE_FAILED,
                         &lost.host);
        }
    }
    struct hm_range all = hm_instance_removals_of(records, &instance->name);
    if (all.first == all.end ||
        HM_FIND(replacement->before.services, replacement->before.services_count, old,
                is_of_service(old, &instance->name))) {
        return;
    }
    for (size_t i = all.first; i < all.end; i++) {
        const struct hm_instance_removal removal = hm_instance_removal_read(records->items[i]);
        if (removal.kind == HM_INSTANCE_FAILED &&
            hm_name_equal_nocase(&removal.host, &replacement->host)) {
            hm_change_batch_delete(&replacement->batch, records->items[i]);
        }
    }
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
    /* In most clusters, no config needs to be decoded. */
    if (hm_shares_count_standbys(state, NULL) == 0 &&
        count_records(state, HM_SCOPE_LOST_SERVICES) == 0) {
        return;
    }
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(replacement, replacement);
    struct hm_host_state committed = {0};
    (void)hm_view_host(&state->view, host, &arena, &committed);
    replacement = (struct replacement){.state = state,
                                       .host = *name,
                                       .absence = absence,
                                       .before = read_config(committed.config, &arena),
                                       .after = read_config(config, &arena)};
    replacement.is_shutdown = HM_FIND(replacement.after.tags, replacement.after.tags_count, tag,
                                      hm_name_is(&tag->name, HM_SHUTDOWN_TAG));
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
    delete_records(records, name, &batch);
    struct hm_range all = hm_records_range(records, HM_SCOPE_INSTANCE_REMOVALS);
    for (size_t i = all.first; i < all.end; i++) {
        struct hm_instance_removal removal = hm_instance_removal_read(records->items[i]);
        if (removal.kind == HM_INSTANCE_FAILED && hm_name_equal_nocase(&removal.host, name)) {
            removal.kind = HM_INSTANCE_WITHDRAWN;
            put_removal(records, records->items[i]->key, removal, &batch);
        }
    }
    hm_change_batch_emit(state, &batch, out);
}
