#include "core/state/outage_rules.h"

#include "core/base/memory.h"
#include "core/base/search.h"
#include "core/state/outage_records.h"
#include "core/state/retained_rules.h"
#include "core/state/state_internal.h"

#define EVENT_CHANGES_MAX 256u /* capacity of the message records_changed */
/* The lost services that one request expires. The leader repeats the request for the others. */
#define EXPIRED_MAX 2048u

/* ---- batches of changes ---- */

/* Changes are collected first, because each event moves the records. */
struct change_batch {
    struct hm_change *items;
    size_t count;
    struct hm_arena arena;
};

static void change_batch_fini(struct change_batch *batch)
{
    hm_free(batch->items);
    hm_arena_fini(&batch->arena);
}

static void put_record(struct change_batch *batch, const char *scope, struct hm_bytes key,
                       struct hm_bytes value)
{
    HM_APPEND(batch->items, batch->count) =
        (struct hm_change){.scope = hm_name_of(scope),
                           .key = hm_arena_copy(&batch->arena, key),
                           .value = hm_arena_copy(&batch->arena, value),
                           .present = true};
}

static void delete_record(struct change_batch *batch, const struct hm_record *record)
{
    HM_APPEND(batch->items, batch->count) = (struct hm_change){
        .scope = record->scope, .key = hm_arena_copy(&batch->arena, record->key)};
}

static void put_lost_service(struct change_batch *batch, struct hm_bytes key,
                             const struct hm_lost_service *lost)
{
    HM_LOCAL(hm_buf, value);
    hm_lost_service_write(lost, &value);
    put_record(batch, HM_SCOPE_LOST_SERVICES, key, hm_buf_view(&value));
}

static void emit_batch(struct hm_state *state, struct change_batch *batch, struct hm_outcome *out)
{
    uint64_t index = out->index;
    for (size_t first = 0; first < batch->count; first += EVENT_CHANGES_MAX) {
        size_t count = hm_min(batch->count - first, (size_t)EVENT_CHANGES_MAX);
        hm_state_emit_changes(state, &batch->items[first], (uint32_t)count, out);
    }
    out->index = index;
}

/* ---- hosts ---- */

static bool is_enabled(const struct hm_state *state)
{
    return hm_state_feature(state) >= HM_FEATURE_1_3;
}

static size_t count_lost_services(const struct hm_state *state)
{
    struct hm_range all = hm_records_range(&state->view.records, HM_SCOPE_LOST_SERVICES);
    return all.end - all.first;
}

/* Returns a config without services if the host has no valid config. */
static struct hm_host_config read_config(const struct hm_state *state, const struct hm_id *host,
                                         struct hm_arena *arena)
{
    struct hm_host_state committed;
    struct hm_host_config config = {0};
    if (hm_view_host(&state->view, host, arena, &committed)) {
        (void)hm_shares_read_config(committed.config, arena, &config);
    }
    return config;
}

/* A host can have the same service on several ports. */
static bool has_key(const struct change_batch *batch, struct hm_bytes key)
{
    return HM_FIND(batch->items, batch->count, change, hm_bytes_equal(change->key, key)) != NULL;
}

void hm_outage_rules_fail_host(struct hm_state *state, const struct hm_id *host,
                               const struct hm_name *name, struct hm_outcome *out)
{
    if (!is_enabled(state)) {
        return;
    }
    HM_LOCAL(change_batch, batch);
    struct hm_host_config config = read_config(state, host, &batch.arena);
    /* A recovery has the log time of the backup, which can be more than a day old. */
    bool is_recovery = state->survivor_feature != 0;
    uint64_t until_ms = is_recovery ? 0 : state->time_ms + HM_LOST_SERVICE_MS;
    size_t known_count = count_lost_services(state);
    HM_EACH(config.services, config.services_count, service) {
        const struct hm_name key = hm_name_lower(&service->name);
        if (known_count + batch.count < HM_LOST_SERVICES_MAX &&
            hm_shares_count_providers(state, &key) == 1 && !has_key(&batch, hm_name_bytes(&key))) {
            put_lost_service(&batch, hm_name_bytes(&key),
                             &(struct hm_lost_service){service->name, *name, until_ms});
        }
    }
    emit_batch(state, &batch, out);
}

void hm_outage_rules_apply_config(struct hm_state *state, const struct hm_id *host,
                                  struct hm_outcome *out)
{
    if (!is_enabled(state) || count_lost_services(state) == 0) {
        return;
    }
    HM_LOCAL(change_batch, batch);
    struct hm_host_config config = read_config(state, host, &batch.arena);
    HM_EACH(config.services, config.services_count, service) {
        const struct hm_record *record = hm_lost_service_find(&state->view.records, &service->name);
        if (record && !has_key(&batch, record->key)) {
            delete_record(&batch, record);
        }
    }
    emit_batch(state, &batch, out);
}

/* ---- dismissal and expiry ---- */

static void delete_unused_dismissals(const struct hm_records *records, struct change_batch *batch)
{
    struct hm_range all = hm_records_range(records, HM_SCOPE_DISMISSED_SITES);
    for (size_t i = all.first; i < all.end; i++) {
        if (!hm_records_of(records, HM_SCOPE_RESERVED, records->items[i]->key)) {
            delete_record(batch, records->items[i]);
        }
    }
}

/* A reservation has only the ID of its host, and one name can have had several IDs and keys. */
struct host_identities {
    struct hm_id key; /* the current key of the name; none: the name has no key */
    struct hm_id *failed;
    size_t failed_count;
};

static void host_identities_fini(struct host_identities *identities)
{
    hm_free(identities->failed);
}

static void find_identities(const struct hm_state *state, const struct hm_name *name,
                            struct host_identities *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization authorization;
    if (hm_authorization_of_name(&state->view, name, &arena, &authorization)) {
        out->key = authorization.key.id;
    }
    HM_EACH(state->recent_failures, state->recent_failures_count, failure) {
        struct hm_failed_host host;
        hm_arena_clear(&arena);
        if (hm_shares_read_recent_failure(failure, &arena, &host) &&
            hm_name_equal_nocase(&host.name, name)) {
            HM_APPEND(out->failed, out->failed_count) = failure->id;
        }
    }
}

static bool has_identity(const struct host_identities *identities, const struct hm_id *host)
{
    if (!hm_id_is_none(&identities->key) && hm_id_matches_key(host, &identities->key)) {
        return true;
    }
    return HM_FIND(identities->failed, identities->failed_count, id, hm_id_equal(id, host)) != NULL;
}

static void dismiss_sites(const struct hm_state *state, const struct hm_name *name,
                          struct change_batch *batch)
{
    const struct hm_records *records = &state->view.records;
    HM_LOCAL(host_identities, identities);
    find_identities(state, name, &identities);
    struct hm_range all = hm_records_range(records, HM_SCOPE_RESERVED);
    for (size_t i = all.first; i < all.end; i++) {
        const struct hm_record *record = records->items[i];
        struct hm_vacant_vhost reserved;
        bool is_named = hm_view_read_reserved(record->value, &reserved) &&
                        (hm_name_equal_nocase(&reserved.service, name) ||
                         has_identity(&identities, &reserved.host));
        if (is_named && hm_retained_site_is_lost(records, record->key) &&
            !hm_lost_site_is_dismissed(records, record->key)) {
            put_record(batch, HM_SCOPE_DISMISSED_SITES, record->key, hm_bytes_of_text(""));
        }
    }
}

void hm_outage_rules_forget(struct hm_state *state, const struct hm_name *name,
                            struct hm_outcome *out)
{
    if (!is_enabled(state)) {
        return;
    }
    const struct hm_records *records = &state->view.records;
    HM_LOCAL(change_batch, batch);
    dismiss_sites(state, name, &batch);
    if (batch.count > 0) {
        delete_unused_dismissals(records, &batch); /* bounds the number of dismissals */
    }
    struct hm_range all = hm_records_range(records, HM_SCOPE_LOST_SERVICES);
    for (size_t i = all.first; i < all.end; i++) {
        struct hm_lost_service lost;
        if (hm_lost_service_read(records->items[i]->value, &lost) &&
            (hm_name_equal_nocase(&lost.name, name) || hm_name_equal_nocase(&lost.host, name))) {
            delete_record(&batch, records->items[i]);
        }
    }
    emit_batch(state, &batch, out);
}

void hm_outage_rules_expire(struct hm_state *state, uint64_t until_ms, struct hm_outcome *out)
{
    if (!is_enabled(state) || until_ms == 0) { /* 0: the leader does not know the time yet */
        return;
    }
    const struct hm_records *records = &state->view.records;
    HM_LOCAL(change_batch, batch);
    struct hm_range all = hm_records_range(records, HM_SCOPE_LOST_SERVICES);
    for (size_t i = all.first; i < all.end && batch.count < EXPIRED_MAX; i++) {
        const struct hm_record *record = records->items[i];
        struct hm_lost_service lost;
        bool is_valid = hm_lost_service_read(record->value, &lost);
        if (is_valid && lost.until_ms == 0) {
            lost.until_ms = state->time_ms + HM_LOST_SERVICE_MS;
            put_lost_service(&batch, record->key, &lost);
        } else if (!is_valid || lost.until_ms <= until_ms) {
            delete_record(&batch, record);
        }
    }
    delete_unused_dismissals(records, &batch);
    emit_batch(state, &batch, out);
}
