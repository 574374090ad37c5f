/* The service catalog. A host's config can arrive by push (hm_catalog_push) and from the log
 * (apply_committed). The newer version takes precedence, regardless of the order of arrival. */
#include "core/node/catalog/catalog.h"
#include "core/state/outages/outage_records.h"
#include "core/state/sites/declared_sites.h"

#include "core/crypto/signatures.h"
#include "core/node/catalog/host_table.h"
#include "core/node/catalog/packed_services.h"
#include "core/node/catalog/service_changes.h"
#include "core/node/catalog/service_index.h"
#include "core/service/host_config.h"
#include "core/service/service_rules.h"
#include "core/state/authorization/authorization.h"
#include "core/state/authorization/name_lists.h"

#include <string.h>

/* How long withdrawn virtual hosts are retained, and their maximum number. */
#define WITHDRAWN_MS  10000u
#define WITHDRAWN_MAX 1000u

/* Pushes are rejected while the configs of the other hosts exceed this size. Committed configs
 * are still accepted, because the log has a separate limit. */
#define PUSHES_BYTES_MAX (128u << 20)

struct withdrawn_vhost {
    struct hm_bytes vhost; /* name of the virtual host; owned */
    hm_ms until;
};

struct hm_catalog {
    const struct hm_view *view;
    const struct hm_addr *own;
    hm_change_function *changed;
    void *context;
    bool is_reloading; /* during a reload, which sends one note for all hosts at the end */
    struct hm_catalog_entries entries;
    size_t held_bytes;                 /* total size of all configs */
    struct hm_lost_sites *lost_sites;  /* a cache that readers fill */
    struct withdrawn_vhost *withdrawn; /* ordered by expiry */
    size_t withdrawn_count;
    hm_ms grace_until; /* end of the last grace period; see hm_catalog_start_grace_period() */
    hm_ms next_expiry; /* next expiry of a suspicion, grace period or withdrawn virtual host */
};

static void ignore_note(void *, const struct hm_change_note *)
{
}

/* ---- changes ---- */

static void notify_change(void *context, const struct hm_change_note *note)
{
    const struct hm_catalog *catalog = context;
    if (!catalog->is_reloading) {
        catalog->changed(catalog->context, note);
    }
}

static void notify_differences(struct hm_catalog *catalog, const struct hm_catalog_host *before,
                               const struct hm_catalog_host *after, bool all)
{
    if (!catalog->is_reloading) {
        hm_config_changes_report(before, after, all, catalog->changed, catalog->context);
    }
}

/* Returns true if a committed config must replace the current config: its version is newer, or
 * the version is equal and the current config is missing or different. Consumers reconcile only
 * by version, so nothing else would replace a forged config that was pushed with the version of
 * a genuine config. */
static bool supersedes_config(const struct hm_catalog_entry *entry,
                              const struct hm_host_state *state)
{
    HM_LOCAL(hm_buf, present);
    if (!hm_version_is_same(&state->version, &entry->host.version)) {
        return hm_version_is_newer(&state->version, &entry->host.version);
    }
    hm_packed_config_write(&entry->held, &present);
    present.size -= entry->held.signature.size;
    return (!entry->host.config && !entry->ended) ||
           !hm_bytes_equal(hm_buf_view(&present), state->config);
}

/* Replaces the config of an entry, or removes the config if `held` is NULL, and reports the
 * changes. The config is served unless the entry has `ended` set. */
static void serve_host(struct hm_catalog *catalog, struct hm_catalog_entry *entry,
                       const struct hm_packed_config *held)
{
    struct hm_packed_config old = entry->held;
    struct hm_catalog_host before = entry->host;
    if (before.config) {
        before.config = &old.config;
    }
    entry->held = held ? *held : (struct hm_packed_config){0};
    catalog->held_bytes += entry->held.bytes - old.bytes;
    entry->host.config = held && !entry->ended ? &entry->held.config : NULL;
    hm_host_table_reindex(&catalog->entries, entry, &before);
    if (before.config || entry->host.config) {
        notify_differences(catalog, &before, &entry->host, false);
    }
    hm_packed_config_fini(&old);
}

/* Stores a newer config, without the addresses that cannot reach the host from this node. A host
 * with no remaining address is reached at its member address. A lite client with no address has
 * ended. */
static enum hm_status apply_config(struct hm_catalog *catalog, struct hm_catalog_entry *entry,
                                   const struct hm_host_state *state, bool shared)
{
    struct hm_packed_config held;
    if (hm_packed_config_read(state->config, &held) != HM_OK) {
        return HM_BAD_BYTES;
    }
    struct hm_host_config *config = &held.config;
    uint32_t count = config->addresses_count;
    hm_catalog_drop_addresses(config, catalog->own);
    if (config->addresses_count < count && held.original.size == 0) {
        held.original = hm_bytes_copy(state->config);
    }
    entry->ended = !hm_id_is_none(&entry->host.lease_holder) && config->addresses_count == 0;
    entry->host.version = state->version;
    entry->shared = shared;
    serve_host(catalog, entry, &held);
    return HM_OK;
}

static bool has_role(const struct hm_label *roles, size_t count, const struct hm_name *role)
{
    return HM_FIND(roles, count, one, hm_name_equal(&one->name, role)) != NULL;
}

/* Sends one change note for each role in `roles` that is not in `others`. */
static void notify_roles(struct hm_catalog *catalog, struct hm_id member,
                         const struct hm_label *roles, size_t count, const struct hm_label *others,
                         size_t other_count)
{
    for (size_t i = 0; i < count; i++) {
        if (!has_role(others, other_count, &roles[i].name)) {
            notify_change(catalog,
                          &(struct hm_change_note){.kind = HM_CHANGE_MEMBERS,
                                                   .name = roles[i].name,
                                                   .key = {member.bytes, sizeof member.bytes}});
        }
    }
}

/* Updates the entry with the member's current name, address and roles. */
static void update_member(struct hm_catalog *catalog, struct hm_catalog_entry *entry,
                          const struct hm_member *member)
{
    struct hm_label *old_roles = entry->roles;
    size_t old_count = entry->role_count;
    struct hm_catalog_host before = entry->host;
    entry->joined = member->joined;
    bool moved = !hm_name_equal(&entry->host.name, &member->name) ||
                 !hm_addr_equal(&entry->host.addr, &member->addr);
    if (moved) {
        entry->host.name = member->name;
        entry->host.addr = member->addr;
        hm_host_table_reindex(&catalog->entries, entry, &before);
    }
    entry->role_count = member->roles_count;
    entry->roles = hm_alloc(entry->role_count + 1, sizeof *entry->roles);
    if (entry->role_count) {
        memcpy(entry->roles, member->roles, entry->role_count * sizeof *entry->roles);
    }
    if (moved && entry->host.config) {
        notify_differences(catalog, &before, &entry->host, true);
    }
    notify_roles(catalog, entry->host.id, old_roles, old_count, entry->roles,
                 moved ? 0 : entry->role_count);
    notify_roles(catalog, entry->host.id, entry->roles, entry->role_count, old_roles, old_count);
    hm_free(old_roles);
}

static void drop_host(struct hm_catalog *catalog, struct hm_catalog_entry *entry)
{
    serve_host(catalog, entry, NULL);
    struct hm_label *roles = entry->roles;
    size_t role_count = entry->role_count;
    const struct hm_id id = entry->host.id;
    entry->roles = NULL;
    hm_host_table_remove(&catalog->entries, entry);
    notify_roles(catalog, id, roles, role_count, NULL, 0);
    hm_free(roles);
}

/* Applies the committed config of an entry if that config is newer. */
static void apply_committed(struct hm_catalog *catalog, struct hm_catalog_entry *entry)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_host_state state = {0};
    bool is_found = hm_view_host(catalog->view, &entry->host.id, &arena, &state);
    entry->host.committed = state.version;
    if (!is_found) {
        if (entry->host.config && !entry->grace_until &&
            hm_version_is_newer(&entry->host.version, &entry->pushed)) {
            entry->ended = false;
            entry->shared = false;
            serve_host(catalog, entry, NULL);
        }
    } else if (supersedes_config(entry, &state)) {
        (void)apply_config(catalog, entry, &state, entry->shared);
    }
}

/* Reports the changes of a host's brake, suspicion and mark since `before`. */
static void notify_liveness(struct hm_catalog *catalog, struct hm_catalog_entry *entry,
                            const struct hm_catalog_host *before)
{
    const struct hm_catalog_host *host = &entry->host;
    bool has_mark_changed = !host->unresponsive_until != !before->unresponsive_until;
    if (!has_mark_changed && host->braked == before->braked &&
        hm_catalog_is_suspect(host) == hm_catalog_is_suspect(before)) {
        return;
    }
    hm_host_table_reindex(&catalog->entries, entry, before);
    if (host->config && !catalog->is_reloading) {
        hm_config_changes_report_services(host, catalog->changed, catalog->context);
    }
    if (has_mark_changed) {
        notify_roles(catalog, host->id, entry->roles, entry->role_count, NULL, 0);
    }
}

static void set_braked(struct hm_catalog *catalog, struct hm_catalog_entry *entry, bool braked)
{
    const struct hm_catalog_host before = entry->host;
    entry->host.braked = braked;
    if (braked) {
        entry->host.unresponsive_until = 0;
    }
    notify_liveness(catalog, entry, &before);
}

/* Returns true if the host's config record still exists. Members and records arrive through
 * different feeds, and a committed config is served until its record is removed. */
static bool is_recorded(const struct hm_catalog *catalog, const struct hm_id *host)
{
    return hm_records_of_host(&catalog->view->records, HM_SCOPE_HOSTS, host) != NULL;
}

void hm_catalog_refresh(struct hm_catalog *catalog, const struct hm_id *host)
{
    const struct hm_member *member = hm_members_find(&catalog->view->members, host);
    struct hm_catalog_entry *entry = hm_host_table_find(&catalog->entries, host);
    struct hm_member was = {.id = *host};
    struct hm_braked braked;
    bool recorded = !member && is_recorded(catalog, host);
    if (recorded && hm_view_braked(catalog->view, host, &braked)) {
        was.name = braked.name;
        was.addr = braked.addr;
        /* The lease of a braked lite client continues, but a member must rejoin. */
        was.joined = entry && !hm_id_is_none(&entry->host.lease_holder) ? entry->joined : 0;
        member = &was;
    }
    if (member) {
        if (!entry) {
            entry = hm_host_table_add(&catalog->entries, host);
        }
        entry->seen = true;
        set_braked(catalog, entry, member == &was);
        update_member(catalog, entry, member);
        apply_committed(catalog, entry);
    } else if (entry && recorded) {
        set_braked(catalog, entry, false);
    } else if (entry) {
        drop_host(catalog, entry);
    }
}

void hm_catalog_refresh_lite(struct hm_catalog *catalog, const struct hm_name *name)
{
    struct hm_lite lite;
    if (!hm_view_lite(catalog->view, name, &lite) ||
        hm_members_find(&catalog->view->members, &lite.id)) {
        return;
    }
    struct hm_catalog_entry *entry = hm_host_table_find(&catalog->entries, &lite.id);
    struct hm_member like = {
        .id = lite.id, .name = lite.name, .addr = lite.addr, .joined = lite.joined};
    if (!entry) {
        entry = hm_host_table_add(&catalog->entries, &lite.id);
    }
    if (entry->joined != lite.joined) {
        /* The entry belongs to an earlier lease, and versions may restart. */
        entry->host.version = (struct hm_version){0};
        entry->shared = false;
    }
    struct hm_braked braked;
    entry->seen = true;
    entry->host.lease_holder = lite.lease_holder;
    set_braked(catalog, entry, hm_view_braked(catalog->view, &lite.id, &braked));
    update_member(catalog, entry, &like);
    apply_committed(catalog, entry);
}

/* ---- pushed configs ---- */

/* Returns the entry of a member or a lite client, or NULL, because only these can push configs.
 * Other hosts may still be served, because they have a record or the removal brake retains them. */
static struct hm_catalog_entry *find_admitted(const struct hm_catalog *catalog,
                                              const struct hm_id *host)
{
    struct hm_catalog_entry *entry = hm_host_table_find(&catalog->entries, host);
    bool admitted = entry && (!hm_id_is_none(&entry->host.lease_holder) ||
                              hm_members_find(&catalog->view->members, host));
    return admitted ? entry : NULL;
}

static bool find_name_list(const struct hm_catalog *catalog, const struct hm_catalog_entry *entry,
                           struct hm_name_list *out)
{
    return hm_view_name_list_of(catalog->view, &entry->host.id, &entry->host.name,
                                !hm_id_is_none(&entry->host.lease_holder), out);
}

/* Replaces a config that the host's name list forbids with the committed config. The version is
 * forgotten too, because the host may have pushed the highest possible version. */
static void enforce_name_list(struct hm_catalog *catalog, struct hm_catalog_entry *entry)
{
    const struct hm_host_config *config = entry->host.config;
    struct hm_name_list list;
    if (!config || !find_name_list(catalog, entry, &list) ||
        !HM_FIND(config->services, config->services_count, service,
                 hm_name_list_forbids_service(&list, service, NULL))) {
        return;
    }
    entry->pushed = (struct hm_version){0};
    entry->host.version = entry->pushed;
    entry->shared = false;
    apply_committed(catalog, entry);
    if (entry->host.config && hm_version_is_same(&entry->host.version, &entry->pushed)) {
        serve_host(catalog, entry, NULL); /* no config is committed */
    }
}

/* Enforces the changed list of a machine or lite client; for the empty name, of all hosts. */
static void enforce_name_lists(struct hm_catalog *catalog, const struct hm_name *holder)
{
    HM_AUTO_FREE struct hm_catalog_entry **named = NULL;
    size_t count = 0;
    if (holder->size == 0) {
        struct hm_catalog_entry *entry;
        for (size_t cursor = 0; (entry = hm_host_table_next(&catalog->entries, &cursor));) {
            enforce_name_list(catalog, entry);
        }
        return;
    }
    /* The entries are collected first, because a change reorders the index. */
    const struct hm_name_list_hosts hosts = hm_name_list_hosts_of(holder);
    HM_EACH(hosts.names, HM_COUNT(hosts.names), name) {
        struct hm_catalog_entry *entry;
        for (size_t at = 0; (entry = hm_host_table_next_named(&catalog->entries, name, &at));) {
            HM_APPEND(named, count) = entry;
        }
    }
    HM_EACH(named, count, entry) {
        enforce_name_list(catalog, *entry);
    }
}

enum hm_status hm_catalog_push(struct hm_catalog *catalog, const struct hm_host_state *state)
{
    struct hm_catalog_entry *entry = find_admitted(catalog, &state->host);
    if (!entry) {
        return HM_NOT_FOUND;
    }
    if (!hm_version_is_newer(&state->version, &entry->host.version)) {
        if (entry->shared || !(entry->host.config || entry->ended)) {
            return HM_STALE;
        }
        entry->shared = true;
        return HM_OK;
    }
    if (catalog->held_bytes - entry->held.bytes > PUSHES_BYTES_MAX) {
        return HM_FULL;
    }
    struct hm_host_state bare = {state->host, state->version, hm_signature_strip(state->config)};
    if (!hm_id_is_none(&entry->host.lease_holder) && !hm_host_config_fits_lite(bare.config)) {
        return HM_BAD_BYTES;
    }
    HM_LOCAL(hm_buf, why);
    if (hm_service_rules_reject(bare.config, &why)) {
        return HM_BAD_BYTES;
    }
    struct hm_name_list list;
    if (find_name_list(catalog, entry, &list) &&
        hm_name_list_forbids_config(&list, bare.config, NULL)) {
        return HM_DENIED; /* as a whole, because the signature covers all services */
    }
    enum hm_status status = apply_config(catalog, entry, &bare, true);
    if (status == HM_OK) {
        entry->pushed = state->version;
        entry->signer = hm_signature_signer(state->config);
        entry->held.signature = hm_bytes_copy((struct hm_bytes){
            bare.config.data + bare.config.size, state->config.size - bare.config.size});
    }
    return status;
}

void hm_catalog_disown(struct hm_catalog *catalog, const struct hm_id *host)
{
    struct hm_catalog_entry *entry = hm_host_table_find(&catalog->entries, host);
    if (entry) {
        entry->pushed = (struct hm_version){0};
        entry->shared = false;
    }
}

/* ---- reconciliation with other consumers ---- */

static struct hm_reconcile_host to_reconcile_host(const struct hm_catalog_entry *entry)
{
    const struct hm_catalog_host *host = &entry->host;
    return (struct hm_reconcile_host){host->id, host->version, entry->shared,
                                      !hm_version_is_newer(&host->version, &host->committed)};
}

bool hm_catalog_find_version(const struct hm_catalog *catalog, const struct hm_id *host,
                             struct hm_reconcile_host *out)
{
    const struct hm_catalog_entry *entry = find_admitted(catalog, host);
    if (entry) {
        *out = to_reconcile_host(entry);
    }
    return entry != NULL;
}

bool hm_catalog_next_shared(const struct hm_catalog *catalog, size_t *cursor,
                            struct hm_reconcile_host *out)
{
    const struct hm_catalog_entry *entry;
    while ((entry = hm_host_table_next(&catalog->entries, cursor)) && !entry->shared) {
    }
    if (entry) {
        *out = to_reconcile_host(entry);
    }
    return entry != NULL;
}

void hm_catalog_write_config(const struct hm_catalog *catalog, const struct hm_id *host,
                             struct hm_buf *out)
{
    const struct hm_catalog_entry *entry = hm_host_table_find(&catalog->entries, host);
    if (entry) {
        hm_packed_config_write(&entry->held, out);
    }
}

/* ---- suspicions and grace periods ---- */

/* Schedules a tick for the expiry time `at`. Does nothing if `at` is 0. */
static void expire_at(struct hm_catalog *catalog, hm_ms at)
{
    if (at && at < catalog->next_expiry) {
        catalog->next_expiry = at;
    }
}

static void set_suspicion(struct hm_catalog *catalog, struct hm_catalog_entry *entry,
                          hm_ms suspect_until, hm_ms unresponsive_until)
{
    const struct hm_catalog_host before = entry->host;
    entry->host.suspect_until = suspect_until;
    entry->host.unresponsive_until = unresponsive_until;
    expire_at(catalog, suspect_until);
    expire_at(catalog, unresponsive_until);
    notify_liveness(catalog, entry, &before);
}

void hm_catalog_suspect(struct hm_catalog *catalog, const struct hm_id *host, hm_ms until)
{
    struct hm_catalog_entry *entry = hm_host_table_find(&catalog->entries, host);
    if (entry) {
        set_suspicion(catalog, entry, until, until ? entry->host.unresponsive_until : 0);
    }
}

void hm_catalog_mark(struct hm_catalog *catalog, const struct hm_id *host, hm_ms until)
{
    struct hm_catalog_entry *entry = hm_host_table_find(&catalog->entries, host);
    if (entry && !entry->host.braked && hm_members_find(&catalog->view->members, host)) {
        set_suspicion(catalog, entry, entry->host.suspect_until, until);
    }
}

bool hm_catalog_is_marked(const struct hm_catalog *catalog, const struct hm_id *host)
{
    const struct hm_catalog_entry *entry = hm_host_table_find(&catalog->entries, host);
    return entry && entry->host.unresponsive_until;
}

bool hm_catalog_suspects_member(const struct hm_catalog *catalog, const struct hm_id *host)
{
    const struct hm_catalog_entry *entry = hm_host_table_find(&catalog->entries, host);
    return entry && hm_catalog_is_suspect(&entry->host);
}

void hm_catalog_start_grace_period(struct hm_catalog *catalog, hm_ms until)
{
    const struct hm_name control = hm_name_of("control");
    struct hm_catalog_entry *entry;
    for (size_t cursor = 0; (entry = hm_host_table_next(&catalog->entries, &cursor));) {
        /* Control nodes that the new view does not have were lost. */
        bool has_grace_period = !has_role(entry->roles, entry->role_count, &control);
        entry->grace_until = has_grace_period ? until : 0;
    }
    catalog->grace_until = until;
    catalog->next_expiry = 0; /* the new view may have revoked some hosts */
}

/* Ends a host's grace period. Live hosts have rejoined by now, so the host is dropped if the
 * view lacks it. */
static void end_grace_period(struct hm_catalog *catalog, struct hm_catalog_entry *entry)
{
    struct hm_id id = entry->host.id;
    entry->grace_until = 0;
    if (hm_members_find(&catalog->view->members, &id)) {
        hm_catalog_refresh(catalog, &id);
    } else if (!entry->seen && !is_recorded(catalog, &id)) {
        drop_host(catalog, entry);
    }
}

/* Removes the withdrawn virtual hosts that have expired, and reports them. */
static void end_withdrawn(struct hm_catalog *catalog, hm_ms now)
{
    while (catalog->withdrawn_count && catalog->withdrawn[0].until <= now) {
        struct hm_bytes vhost = catalog->withdrawn[0].vhost;
        HM_REMOVE(catalog->withdrawn, catalog->withdrawn_count, 0, 1);
        notify_change(catalog, &(struct hm_change_note){.kind = HM_CHANGE_VHOST, .key = vhost});
        hm_bytes_free(vhost);
    }
    if (catalog->withdrawn_count) {
        catalog->next_expiry = catalog->withdrawn[0].until;
    }
}

void hm_catalog_tick(struct hm_catalog *catalog, hm_ms now)
{
    if (now < catalog->next_expiry) {
        return;
    }
    catalog->next_expiry = HM_NEVER;
    end_withdrawn(catalog, now);
    struct hm_catalog_entry *entry;
    for (size_t cursor = 0; (entry = hm_host_table_next(&catalog->entries, &cursor));) {
        if (entry->grace_until && (entry->grace_until <= now ||
                                   hm_authorization_is_revoked(catalog->view, &entry->host.id))) {
            end_grace_period(catalog, entry);
            /* The entry may have been freed, so its other timers are checked in the next tick. */
            catalog->next_expiry = now;
            continue;
        }
        const struct hm_catalog_host *host = &entry->host;
        if (hm_catalog_is_suspect(host)) {
            set_suspicion(catalog, entry, host->suspect_until > now ? host->suspect_until : 0,
                          host->unresponsive_until > now ? host->unresponsive_until : 0);
        }
        expire_at(catalog, entry->grace_until);
    }
}

hm_ms hm_catalog_deadline(const struct hm_catalog *catalog)
{
    return catalog->next_expiry;
}

void hm_catalog_record(struct hm_catalog *catalog, const struct hm_name *scope, struct hm_bytes key,
                       hm_ms now)
{
    bool is_vhost = hm_name_is(scope, HM_SCOPE_VHOSTS);
    if (is_vhost && !hm_records_find(&catalog->view->records, scope, key) &&
        catalog->withdrawn_count < WITHDRAWN_MAX) {
        HM_APPEND(catalog->withdrawn, catalog->withdrawn_count) =
            (struct withdrawn_vhost){hm_bytes_copy(key), now + WITHDRAWN_MS};
        expire_at(catalog, now + WITHDRAWN_MS);
    }
    if (is_vhost || hm_name_is(scope, HM_SCOPE_RESERVED) ||
        hm_name_is(scope, HM_SCOPE_DISMISSED_SITES)) {
        hm_lost_sites_invalidate(catalog->lost_sites);
    }
    struct hm_name service;
    if (hm_name_is(scope, HM_SCOPE_SPLITS) &&
        hm_name_set(&service, (const char *)key.data, key.size)) {
        hm_service_index_invalidate(&catalog->entries.service_index, &service);
    }
    if (hm_name_is(scope, HM_SCOPE_SITE_USES)) {
        service = hm_site_use_service(key);
        hm_service_index_invalidate(&catalog->entries.service_index, &service);
    }
    struct hm_name holder;
    if (hm_name_is(scope, HM_SCOPE_PERMITS) && hm_name_list_read_path(key, &holder)) {
        enforce_name_lists(catalog, &holder);
    }
    if (now < catalog->grace_until && hm_name_is(scope, HM_SCOPE_PERMITS)) {
        expire_at(catalog, now);
    }
    notify_change(catalog,
                  &(struct hm_change_note){.kind = is_vhost ? HM_CHANGE_VHOST : HM_CHANGE_RECORD,
                                           .scope = *scope,
                                           .key = key});
}

static int compare_members(const void *left, const void *right)
{
    return strcmp((*(const struct hm_member *const *)left)->name.text,
                  (*(const struct hm_member *const *)right)->name.text);
}

/* Refreshes all members in the order of the service index, which then only appends. */
static void load_members(struct hm_catalog *catalog)
{
    const struct hm_members *members = &catalog->view->members;
    HM_AUTO_FREE const struct hm_member **sorted = hm_alloc(members->count, sizeof *sorted);
    for (size_t i = 0; i < members->count; i++) {
        sorted[i] = members->items[i];
    }
    HM_SORT(sorted, members->count, compare_members);
    for (size_t i = 0; i < members->count; i++) {
        hm_catalog_refresh(catalog, &sorted[i]->id);
    }
}

static void load_view(struct hm_catalog *catalog)
{
    catalog->is_reloading = true;
    struct hm_catalog_entry *entry;
    for (size_t cursor = 0; (entry = hm_host_table_next(&catalog->entries, &cursor));) {
        entry->seen = false;
    }
    load_members(catalog);
    struct hm_id host = {{0}};
    for (struct hm_braked braked; hm_view_next_braked(catalog->view, &host, &braked);) {
        hm_catalog_refresh(catalog, &host);
    }
    struct hm_name name = {0};
    for (struct hm_lite lite; hm_view_next_lite(catalog->view, &name, &lite);) {
        hm_catalog_refresh_lite(catalog, &name);
    }
    for (size_t cursor = 0; (entry = hm_host_table_next(&catalog->entries, &cursor));) {
        if (!entry->seen && !entry->grace_until && !is_recorded(catalog, &entry->host.id)) {
            drop_host(catalog, entry);
        } else if (!hm_version_is_same(&entry->host.version, &entry->host.committed)) {
            enforce_name_list(catalog, entry);
        }
    }
    catalog->is_reloading = false;
}

/* Returns true if the config was pushed and the current view would accept it. The records that
 * identified the signer, or marked the host as a lite client, may have been forged. */
static bool is_still_valid(const struct hm_catalog *catalog, const struct hm_catalog_entry *entry)
{
    struct hm_lite lite;
    if (!hm_id_is_none(&entry->host.lease_holder)) {
        return hm_version_is_same(&entry->pushed, &entry->host.version) &&
               hm_view_lite(catalog->view, &entry->host.name, &lite) &&
               hm_id_equal(&lite.id, &entry->host.id);
    }
    struct hm_id key = hm_key_id_in(&entry->host.id);
    const struct hm_member *member = hm_members_find(&catalog->view->members, &entry->host.id);
    return entry->held.signature.size && hm_id_equal(&entry->signer, &key) &&
           !(member && entry->host.version.boot < member->boot);
}

void hm_catalog_drop(struct hm_catalog *catalog, bool may_be_forged)
{
    catalog->is_reloading = true;
    struct hm_catalog_entry *entry;
    for (size_t cursor = 0; (entry = hm_host_table_next(&catalog->entries, &cursor));) {
        if (may_be_forged ? !is_still_valid(catalog, entry) : entry->pushed.boot == 0) {
            drop_host(catalog, entry);
        }
    }
    catalog->is_reloading = false;
}

void hm_catalog_reload(struct hm_catalog *catalog)
{
    hm_service_index_invalidate(&catalog->entries.service_index, NULL);
    hm_lost_sites_invalidate(catalog->lost_sites);
    load_view(catalog);
    notify_change(catalog, &(struct hm_change_note){.kind = HM_CHANGE_ALL});
}

struct hm_catalog *hm_catalog_new(const struct hm_view *view, const struct hm_addr *own,
                                  hm_change_function *changed, void *context)
{
    struct hm_catalog *catalog = hm_alloc(1, sizeof *catalog);
    catalog->view = view;
    catalog->own = own;
    catalog->lost_sites = hm_alloc(1, sizeof *catalog->lost_sites);
    catalog->changed = changed ? changed : ignore_note;
    catalog->context = context;
    catalog->next_expiry = HM_NEVER;
    load_view(catalog);
    return catalog;
}

void hm_catalog_free(struct hm_catalog *catalog)
{
    if (!catalog) {
        return;
    }
    catalog->is_reloading = true;
    end_withdrawn(catalog, HM_NEVER);
    hm_free(catalog->withdrawn);
    hm_host_table_fini(&catalog->entries);
    hm_lost_sites_fini(catalog->lost_sites);
    hm_free(catalog->lost_sites);
    hm_free(catalog);
}

/* ---- lookups ---- */

const struct hm_catalog_host *hm_catalog_host(const struct hm_catalog *catalog,
                                              const struct hm_id *host)
{
    const struct hm_catalog_entry *entry = hm_host_table_find(&catalog->entries, host);
    return entry && entry->host.config ? &entry->host : NULL;
}

const struct hm_catalog_host *hm_catalog_host_named(const struct hm_catalog *catalog,
                                                    const struct hm_name *name)
{
    const struct hm_catalog_entry *entry = hm_host_table_named(&catalog->entries, name);
    return entry ? &entry->host : NULL;
}

const struct hm_catalog_host *hm_catalog_next_host(const struct hm_catalog *catalog, size_t *cursor)
{
    const struct hm_catalog_entry *entry;
    while ((entry = hm_host_table_next(&catalog->entries, cursor))) {
        if (entry->host.config) {
            return &entry->host;
        }
    }
    return NULL;
}

const struct hm_name *hm_catalog_next_service(const struct hm_catalog *catalog, size_t *cursor)
{
    return hm_service_index_next(&catalog->entries.service_index, cursor);
}

const struct hm_service_index *hm_catalog_offers(const struct hm_catalog *catalog)
{
    return &catalog->entries.service_index;
}

const struct hm_service_availability *
hm_catalog_availability(const struct hm_catalog *catalog, const struct hm_indexed_service *offer)
{
    return hm_service_index_availability(&catalog->entries.service_index, offer, catalog->view);
}

const struct hm_records *hm_catalog_records(const struct hm_catalog *catalog)
{
    return &catalog->view->records;
}

bool hm_catalog_is_granted(const struct hm_catalog *catalog, struct hm_bytes vhost,
                           const struct hm_name *service)
{
    struct hm_name owner = {0};
    return hm_catalog_vhost(catalog, vhost, &owner) && hm_name_equal_nocase(&owner, service);
}

struct hm_lost_site_list hm_catalog_lost_sites(const struct hm_catalog *catalog,
                                               const struct hm_name *service)
{
    return hm_lost_sites_find(catalog->lost_sites, catalog->view, service);
}

bool hm_catalog_next_lost_service(const struct hm_catalog *catalog, size_t *cursor,
                                  struct hm_name *out)
{
    const struct hm_records *records = &catalog->view->records;
    const struct hm_range committed = hm_records_range(records, HM_SCOPE_LOST_SERVICES);
    const size_t committed_count = committed.end - committed.first;
    while (*cursor < committed_count) {
        const struct hm_record *record = records->items[committed.first + (*cursor)++];
        struct hm_lost_service lost;
        /* A pushed config can arrive before the event that deletes the record. */
        if (hm_lost_service_read(record->value, &lost) &&
            !hm_service_index_find(hm_catalog_offers(catalog), &lost.name)) {
            *out = lost.name;
            return true;
        }
    }
    return false;
}

bool hm_catalog_next_absent_service(const struct hm_catalog *catalog, size_t *cursor,
                                    struct hm_name *out)
{
    const struct hm_records *records = &catalog->view->records;
    const struct hm_range deployed = hm_records_range(records, HM_SCOPE_DEPLOYED_SERVICES);
    while (deployed.first + *cursor < deployed.end) {
        struct hm_bytes key = records->items[deployed.first + (*cursor)++]->key;
        struct hm_name name;
        if (hm_text_name(&key, &name) && hm_name_is_service(&name) &&
            !hm_service_index_find(hm_catalog_offers(catalog), &name) &&
            !hm_lost_service_find(records, &name)) {
            *out = name;
            return true;
        }
    }
    return false;
}

void hm_catalog_instances(const struct hm_catalog *catalog, const struct hm_name *service,
                          hm_catalog_visit_instance *each, void *context)
{
    hm_host_table_instances(&catalog->entries, service, catalog->own, each, context);
}

void hm_catalog_announced_instances(const struct hm_catalog *catalog, const struct hm_name *service,
                                    const struct hm_name *host, hm_catalog_visit_instance *each,
                                    void *context)
{
    hm_host_table_announced_instances(&catalog->entries, service, host, catalog->own, each,
                                      context);
}

void hm_catalog_host_instances(const struct hm_catalog *catalog, const struct hm_name *name,
                               hm_catalog_visit_instance *each, void *context)
{
    hm_host_table_instances_of(&catalog->entries, name, catalog->own, each, context);
}

bool hm_catalog_vhost(const struct hm_catalog *catalog, struct hm_bytes vhost,
                      struct hm_name *service)
{
    const struct hm_record *record = hm_records_of(&catalog->view->records, HM_SCOPE_VHOSTS, vhost);
    struct hm_vacant_vhost reserved;
    if (!record &&
        HM_FIND(catalog->withdrawn, catalog->withdrawn_count, one,
                hm_bytes_equal(one->vhost, vhost)) &&
        hm_view_reserved(catalog->view, vhost, &reserved)) {
        *service = reserved.service;
        return true;
    }
    return record && hm_name_set(service, (const char *)record->value.data, record->value.size);
}
