#include "core/state/outages/outage_rules.h"

#include "core/state/change_batch.h"
#include "core/state/outages/outage_records.h"
#include "core/state/outages/standby_rules.h"
#include "core/state/sites/declared_sites.h"
#include "core/state/state_internal.h"

#define HM_LOST_SERVICES_MAX 32768u
#define HM_LOST_SERVICE_MS   86400000u /* one day: how long a lost service is reported */

/* Limits the changes of lost services in one request. The leader repeats the request. */
#define EXPIRY_CHANGES_MAX 4096u

static void put_lost_service(struct hm_change_batch *batch, struct hm_bytes key,
                             const struct hm_lost_service *lost)
{
    HM_LOCAL(hm_buf, value);
    hm_lost_service_write(lost, &value);
    hm_change_batch_put(batch, HM_SCOPE_LOST_SERVICES, key, hm_buf_view(&value));
}

/* ---- declared sites ---- */

static const struct hm_record *find_service(const struct hm_state *state, const char *scope,
                                            const struct hm_name *service)
{
    const struct hm_name key = hm_name_lower(service);
    return hm_records_of(&state->view.records, scope, hm_name_bytes(&key));
}

static void update_deployed(const struct hm_state *state, const struct hm_name *service,
                            struct hm_change_batch *batch)
{
    const struct hm_records *records = &state->view.records;
    const struct hm_record *deployed = find_service(state, HM_SCOPE_DEPLOYED_SERVICES, service);
    struct hm_range sites = hm_site_uses_of(records, service, HM_SITE_USE_SITE);
    struct hm_range logins = hm_site_uses_of(records, service, HM_SITE_USE_LOGIN);
    if (sites.first == sites.end && logins.first == logins.end) {
        hm_change_batch_delete(batch, deployed);
        return;
    }
    bool has_had_instance =
        hm_shares_count_providers(state, service) > 0 || hm_lost_service_find(records, service);
    if (has_had_instance && !deployed) {
        const struct hm_name key = hm_name_lower(service);
        hm_change_batch_put(batch, HM_SCOPE_DEPLOYED_SERVICES, hm_name_bytes(&key),
                            hm_bytes_of_text(""));
    }
}

void hm_outage_rules_apply_sites(struct hm_state *state, const struct hm_change *changes,
                                 size_t count, struct hm_outcome *out)
{
    HM_LOCAL(hm_change_batch, batch);
    HM_LOCAL(hm_records, updated); /* one empty record for each service */
    HM_EACH(changes, count, change) {
        if (hm_name_is(&change->scope, HM_SCOPE_SITE_USES)) {
            const struct hm_name service = hm_site_use_service(change->key);
            if (!hm_records_find(&updated, &change->scope, hm_name_bytes(&service))) {
                hm_records_load(&updated,
                                &(struct hm_record){change->scope, hm_name_bytes(&service)});
                update_deployed(state, &service, &batch);
            }
        } else if (hm_name_is(&change->scope, HM_SCOPE_SITES)) {
            hm_change_batch_delete(
                &batch, hm_records_of(&state->view.records, HM_SCOPE_EXPIRED_SITES, change->key));
        }
    }
    hm_change_batch_emit(state, &batch, out);
}

/* ---- hosts ---- */

static size_t count_records(const struct hm_state *state, const char *scope)
{
    struct hm_range all = hm_records_range(&state->view.records, scope);
    return all.end - all.first;
}

void hm_outage_rules_fail_host(struct hm_state *state, const struct hm_id *host,
                               const struct hm_name *name, struct hm_outcome *out)
{
    HM_LOCAL(hm_change_batch, batch);
    struct hm_host_config config = hm_shares_read_host(state, host, &batch.arena);
    /* A recovery has the log time of the backup, which can be more than a day old. */
    bool is_recovery = state->survivor_feature != 0;
    uint64_t until_ms = is_recovery ? 0 : state->time_ms + HM_LOST_SERVICE_MS;
    size_t known_count = count_records(state, HM_SCOPE_LOST_SERVICES);
    HM_EACH(config.services, config.services_count, service) {
        const struct hm_name key = hm_name_lower(&service->name);
        if (known_count + batch.count < HM_LOST_SERVICES_MAX &&
            hm_shares_count_providers(state, &key) == 1) {
            /* If this host was only the standby, the outage began with an earlier failure. */
            struct hm_instance_removal last =
                hm_last_removal_of_service(&state->view.records, &key);
            bool has_earlier_failure =
                last.kind == HM_INSTANCE_FAILED && hm_shares_count_standbys(state, &key) > 0;
            const struct hm_name *culprit = has_earlier_failure ? &last.host : name;
            put_lost_service(&batch, hm_name_bytes(&key),
                             &(struct hm_lost_service){service->name, *culprit, until_ms});
        }
    }
    hm_change_batch_emit(state, &batch, out);
    hm_standby_rules_fail_host(state, host, name, out);
}

/* In a cluster without these records, a config need not be decoded. */
static bool may_config_change_records(const struct hm_state *state)
{
    static const char *const scopes[] = {HM_SCOPE_LOST_SERVICES, HM_SCOPE_SITE_USES,
                                         HM_SCOPE_EXPIRED_SERVICES, HM_SCOPE_EXPIRED_SITES};
    return HM_FIND(scopes, HM_COUNT(scopes), scope, count_records(state, *scope) > 0) != NULL;
}

void hm_outage_rules_apply_config(struct hm_state *state, const struct hm_id *host,
                                  struct hm_outcome *out)
{
    if (!may_config_change_records(state)) {
        return;
    }
    HM_LOCAL(hm_change_batch, batch);
    struct hm_host_config config = hm_shares_read_host(state, host, &batch.arena);
    HM_EACH(config.services, config.services_count, service) {
        update_deployed(state, &service->name, &batch);
        hm_change_batch_delete(&batch, find_service(state, HM_SCOPE_LOST_SERVICES, &service->name));
        hm_change_batch_delete(&batch,
                               find_service(state, HM_SCOPE_EXPIRED_SERVICES, &service->name));
    }
    uint32_t claim_count;
    const struct hm_claim *claims = hm_claims_of(&state->claims, host, &claim_count);
    HM_EACH(claims, claim_count, claim) {
        hm_change_batch_delete(
            &batch, hm_records_of(&state->view.records, HM_SCOPE_EXPIRED_SITES, claim->key));
    }
    hm_change_batch_emit(state, &batch, out);
}

/* ---- dismissal ---- */

static void delete_unused_dismissals(const struct hm_records *records,
                                     struct hm_change_batch *batch)
{
    struct hm_range all = hm_records_range(records, HM_SCOPE_DISMISSED_SITES);
    for (size_t i = all.first; i < all.end; i++) {
        if (!hm_records_of(records, HM_SCOPE_RESERVED, records->items[i]->key)) {
            hm_change_batch_delete(batch, records->items[i]);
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

/* Returns true if a reservation belongs to the service `name`, or to the host. */
static bool is_reserved_for(const struct hm_record *record, const struct hm_name *name,
                            const struct host_identities *host)
{
    struct hm_vacant_vhost reserved;
    return hm_view_read_reserved(record->value, &reserved) &&
           (hm_name_equal_nocase(&reserved.service, name) || has_identity(host, &reserved.host));
}

static bool is_site_reported(const struct hm_records *records, struct hm_bytes vhost)
{
    return hm_site_is_lost(records, vhost) && !hm_lost_site_is_dismissed(records, vhost);
}

static void dismiss_sites(const struct hm_state *state, const struct hm_name *name,
                          struct hm_change_batch *batch)
{
    const struct hm_records *records = &state->view.records;
    HM_LOCAL(host_identities, identities);
    find_identities(state, name, &identities);
    struct hm_range all = hm_records_range(records, HM_SCOPE_RESERVED);
    for (size_t i = all.first; i < all.end; i++) {
        const struct hm_record *record = records->items[i];
        if (is_reserved_for(record, name, &identities) && is_site_reported(records, record->key)) {
            hm_change_batch_put(batch, HM_SCOPE_DISMISSED_SITES, record->key, hm_bytes_of_text(""));
        }
    }
    struct hm_range expired = hm_records_range(records, HM_SCOPE_EXPIRED_SITES);
    for (size_t i = expired.first; i < expired.end; i++) {
        if (is_reserved_for(records->items[i], name, &identities)) {
            hm_change_batch_delete(batch, records->items[i]);
        }
    }
}

static void dismiss_services(const struct hm_state *state, const char *scope,
                             const struct hm_name *name, struct hm_change_batch *batch)
{
    const struct hm_records *records = &state->view.records;
    struct hm_range all = hm_records_range(records, scope);
    for (size_t i = all.first; i < all.end; i++) {
        struct hm_lost_service lost;
        if (hm_lost_service_read(records->items[i]->value, &lost) &&
            (hm_name_equal_nocase(&lost.name, name) || hm_name_equal_nocase(&lost.host, name))) {
            hm_change_batch_delete(batch, records->items[i]);
        }
    }
}

void hm_outage_rules_forget(struct hm_state *state, const struct hm_name *name,
                            struct hm_outcome *out)
{
    const struct hm_records *records = &state->view.records;
    HM_LOCAL(hm_change_batch, batch);
    dismiss_sites(state, name, &batch);
    if (batch.count > 0) {
        delete_unused_dismissals(records, &batch); /* bounds the number of dismissals */
    }
    dismiss_services(state, HM_SCOPE_LOST_SERVICES, name, &batch);
    dismiss_services(state, HM_SCOPE_EXPIRED_SERVICES, name, &batch);
    if (hm_shares_count_providers(state, name) == 0) {
        hm_change_batch_delete(&batch, find_service(state, HM_SCOPE_DEPLOYED_SERVICES, name));
    }
    hm_change_batch_emit(state, &batch, out);
    hm_standby_rules_forget(state, name, out);
}

/* ---- expiry ---- */

static void expire_sites(const struct hm_state *state, uint64_t until_ms,
                         struct hm_change_batch *batch)
{
    const struct hm_records *records = &state->view.records;
    struct hm_range all = hm_records_range(records, HM_SCOPE_RESERVED);
    size_t count_max = batch->count + HM_EXPIRED_OUTAGES_MAX;
    for (size_t i = all.first; i < all.end && batch->count < count_max; i++) {
        const struct hm_record *record = records->items[i];
        struct hm_vacant_vhost reserved;
        struct hm_name successor;
        bool is_due =
            hm_view_read_reserved(record->value, &reserved) && reserved.until_ms <= until_ms;
        if (is_due && is_site_reported(records, record->key) &&
            !hm_claims_next_owner(&state->claims, record->key, &successor)) {
            hm_change_batch_put(batch, HM_SCOPE_EXPIRED_SITES, record->key, record->value);
        }
    }
}

void hm_outage_rules_expire(struct hm_state *state, uint64_t until_ms, struct hm_outcome *out)
{
    if (until_ms == 0) { /* 0: the leader does not know the time yet */
        return;
    }
    const struct hm_records *records = &state->view.records;
    HM_LOCAL(hm_change_batch, batch);
    struct hm_range all = hm_records_range(records, HM_SCOPE_LOST_SERVICES);
    for (size_t i = all.first; i < all.end && batch.count < EXPIRY_CHANGES_MAX; i++) {
        const struct hm_record *record = records->items[i];
        struct hm_lost_service lost;
        if (!hm_lost_service_read(record->value, &lost)) {
            hm_change_batch_delete(&batch, record);
        } else if (lost.until_ms == 0) {
            lost.until_ms = state->time_ms + HM_LOST_SERVICE_MS;
            put_lost_service(&batch, record->key, &lost);
        } else if (lost.until_ms <= until_ms) {
            hm_change_batch_put(&batch, HM_SCOPE_EXPIRED_SERVICES, record->key, record->value);
            hm_change_batch_delete(&batch, record);
        }
    }
    expire_sites(state, until_ms, &batch);
    delete_unused_dismissals(records, &batch);
    hm_change_batch_emit(state, &batch, out);
    hm_state_evict_oldest(state, HM_SCOPE_EXPIRED_SERVICES, HM_EXPIRED_OUTAGES_MAX, out);
    hm_state_evict_oldest(state, HM_SCOPE_EXPIRED_SITES, HM_EXPIRED_OUTAGES_MAX, out);
}
