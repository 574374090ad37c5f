#include "core/state/sites/site_changes.h"

#include "core/sites/site_messages.h"
#include "core/state/outages/outage_rules.h"
#include "core/state/sites/obsolete_rules.h"
#include "core/state/state_internal.h"

/* Names share an event up to these limits, so that consumers switch most files in one step. */
#define EVENT_CHANGES_MAX 256u
#define EVENT_BYTES_MAX   (256u << 10)
/* Every control node applies a request without a pause. */
#define REQUEST_CHANGES_MAX 16384u
#define REQUEST_BYTES_MAX   HM_STATE_EVENTS_BYTES_MAX
/* The scopes that the first declaration may create, and those that the core may still need. */
#define FREE_SCOPES_MIN 16u

_Static_assert(3 + 2 * 3 * (1 + HM_SITE_ROUTES_MAX) <= EVENT_CHANGES_MAX,
               "the changes of one name fit into an event");

/* The changes of records that a batch requires. They do not point into the state. */
struct site_changes {
    const struct hm_state *state;
    struct hm_site_batch *batch;
    struct hm_change *items;
    size_t count;
    size_t bytes;
    size_t *event_starts; /* the first item of each event, except the first event */
    size_t event_count;
    size_t event_first; /* `count` and `bytes` at the start of the last event */
    size_t event_first_bytes;
    size_t added_records;
    size_t added_bytes;
    bool changes_traits;  /* of a name, on which a claim can depend (waiting_claims.h) */
    bool may_free_claims; /* a claim that was refused may be granted afterward */
};

static void site_changes_fini(struct site_changes *changes)
{
    hm_free(changes->items);
    hm_free(changes->event_starts);
}

/* ---- records ---- */

/* Adds a change, unless the record has this value already. NULL deletes the record. */
static void set_record(struct site_changes *changes, const char *scope, struct hm_bytes key,
                       const struct hm_bytes *value)
{
    const struct hm_record *old = hm_records_of(&changes->state->view.records, scope, key);
    bool is_current = value ? old && hm_bytes_equal(old->value, *value) : !old;
    if (is_current) {
        return;
    }
    struct hm_arena *arena = &changes->batch->arena;
    struct hm_change change = {
        .scope = hm_name_of(scope), .key = hm_arena_copy(arena, key), .present = value != NULL};
    if (value && value->size) {
        change.value = hm_arena_copy(arena, *value);
    }
    HM_APPEND(changes->items, changes->count) = change;
    changes->bytes += key.size + change.value.size;
    if (!old) {
        changes->added_records++;
        changes->added_bytes += key.size + change.value.size;
    } else if (change.value.size > old->value.size) {
        changes->added_bytes += change.value.size - old->value.size;
    }
}

static void add_use(struct hm_records *uses, const struct hm_site_declaration *site,
                    const struct hm_name *service, enum hm_site_use use)
{
    HM_LOCAL(hm_buf, key);
    if (service->size == 0 || !hm_site_owner_is_service(service)) {
        return;
    }
    hm_site_use_write_key(service, use, site->name, &key);
    struct hm_record record = {.scope = hm_name_of(HM_SCOPE_SITE_USES), .key = hm_buf_view(&key)};
    if (use == HM_SITE_USE_SITE) {
        record.value = hm_site_service_allow(site);
    }
    hm_records_load(uses, &record);
}

void hm_site_uses_collect(struct hm_records *uses, const struct hm_declared_name *name)
{
    const struct hm_site_declaration *site = &name->site;
    add_use(uses, site, &site->service,
            name->target.size ? HM_SITE_USE_REDIRECT : HM_SITE_USE_SITE);
    HM_EACH(site->routes, site->routes_count, route) {
        add_use(uses, site, &route->service, HM_SITE_USE_ROUTE);
    }
    if (name->target.size) {
        return;
    }
    const struct hm_name *service;
    for (size_t cursor = 0; (service = hm_site_next_login_service(site, &cursor));) {
        add_use(uses, site, service, HM_SITE_USE_ROUTE);
        add_use(uses, site, service, HM_SITE_USE_LOGIN);
    }
    if (hm_site_has_login_kind(site, HM_LOGIN_USERS)) {
        add_use(uses, site, &site->service, HM_SITE_USE_PASSWORD);
    }
}

/* A zeroed name has no traits. */
static unsigned own_traits_of(const struct hm_declared_name *name)
{
    if (name->site.name.size == 0) {
        return 0;
    }
    return HM_SITE_DECLARED | (hm_site_allow_is_public(name->site.allow) ? 0 : HM_SITE_RESTRICTED);
}

static void update_uses(struct site_changes *changes, const struct hm_planned_name *planned)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_records, before);
    HM_LOCAL(hm_records, after);
    struct hm_declared_name old = {0};
    (void)hm_declared_name_find(&changes->state->view.records, planned->name, &arena, &old);
    changes->changes_traits |= own_traits_of(&old) != own_traits_of(&planned->after);
    hm_site_uses_collect(&before, &old);
    hm_site_uses_collect(&after, &planned->after);
    HM_EACH(before.items, before.count, use) {
        if (!hm_records_of(&after, HM_SCOPE_SITE_USES, (*use)->key)) {
            set_record(changes, HM_SCOPE_SITE_USES, (*use)->key, NULL);
        }
    }
    HM_EACH(after.items, after.count, use) {
        set_record(changes, HM_SCOPE_SITE_USES, (*use)->key, &(*use)->value);
    }
}

/* ---- names ---- */

static void declare_name(struct site_changes *changes, const struct hm_planned_name *planned)
{
    HM_LOCAL(hm_buf, encoded);
    const struct hm_site_declaration *site = &planned->after.site;
    hm_declared_name_encode(&planned->after, &encoded);
    const struct hm_bytes value = hm_buf_view(&encoded);
    const struct hm_bytes owner = hm_name_bytes(&site->service);
    set_record(changes, HM_SCOPE_SITES, planned->name, &value);
    set_record(changes, HM_SCOPE_VHOSTS, planned->name, &owner);
}

/* The grant continues if the instances of its service still claim the name. */
static void delete_name(struct site_changes *changes, const struct hm_planned_name *planned)
{
    const struct hm_state *state = changes->state;
    struct hm_name owner = hm_site_owner_of(&state->view.records, planned->name);
    set_record(changes, HM_SCOPE_SITES, planned->name, NULL);
    if (hm_claims_held(&state->claims, planned->name, &owner)) {
        return;
    }
    set_record(changes, HM_SCOPE_VHOSTS, planned->name, NULL);
    if (hm_claims_next_owner(&state->claims, planned->name, &owner)) {
        changes->may_free_claims = true;
    }
}

static void change_name(struct site_changes *changes, const struct hm_planned_name *planned)
{
    size_t first = changes->count;
    size_t first_bytes = changes->bytes;
    if (planned->action == HM_SITE_DECLARE) {
        declare_name(changes, planned);
    } else {
        delete_name(changes, planned);
    }
    set_record(changes, HM_SCOPE_RESERVED, planned->name, NULL);
    update_uses(changes, planned);
    if (changes->count - changes->event_first > EVENT_CHANGES_MAX ||
        changes->bytes - changes->event_first_bytes > EVENT_BYTES_MAX) {
        HM_APPEND(changes->event_starts, changes->event_count) = first;
        changes->event_first = first;
        changes->event_first_bytes = first_bytes;
    }
}

/* ---- the request ---- */

/* Like the records of roles, declarations leave half of the state for members and hosts. */
static bool has_room(const struct site_changes *changes)
{
    const struct hm_records *records = &changes->state->view.records;
    const struct hm_name scope = hm_name_of(HM_SCOPE_SITES);
    bool has_scopes = hm_records_has_scope(records, &scope) ||
                      records->scope_count + FREE_SCOPES_MIN <= HM_SCOPES_MAX;
    return changes->added_bytes == 0 ||
           (has_scopes && records->count + changes->added_records <= HM_RECORDS_MAX / 2 &&
            records->bytes + changes->added_bytes <= HM_WIRE_STORED_BYTES_MAX / 2);
}

static bool collect_changes(struct site_changes *changes, const struct hm_request_sites *request)
{
    const struct hm_site_refusal limit = {.code = HM_SITE_REFUSAL_LIMIT};
    struct hm_site_batch *batch = changes->batch;
    if (!hm_site_batch_make(batch, changes->state, request)) {
        return false;
    }
    HM_EACH(batch->names, batch->name_count, planned) {
        change_name(changes, planned);
        if (changes->count > REQUEST_CHANGES_MAX || changes->bytes > REQUEST_BYTES_MAX) {
            return hm_site_batch_refuse(batch, limit,
                                        "the changed sites are too large for one command: split "
                                        "the change");
        }
    }
    return has_room(changes) ||
           hm_site_batch_refuse(
               batch, limit, "the cluster cannot store more records: see `hivemind help limits`");
}

bool hm_state_accepts_sites(const struct hm_state *state, const struct hm_request_sites *request,
                            struct hm_site_batch *batch)
{
    HM_LOCAL(site_changes, changes);
    changes = (struct site_changes){.state = state, .batch = batch};
    bool is_accepted = collect_changes(&changes, request);
    batch->changes = changes.items;
    batch->change_count = changes.count;
    changes.items = NULL;
    return is_accepted;
}

static void emit_events(struct hm_state *state, const struct site_changes *changes,
                        struct hm_outcome *out)
{
    size_t first = 0;
    for (size_t i = 0; first < changes->count; i++) {
        size_t end = i < changes->event_count ? changes->event_starts[i] : changes->count;
        hm_state_emit_changes(state, changes->items + first, (uint32_t)(end - first), out);
        first = end;
    }
}

static void report_refusal(struct hm_state *state, const struct hm_site_batch *batch,
                           struct hm_outcome *out)
{
    const struct hm_message result = {.kind = HM_MSG_site_refusal, .site_refusal = batch->refusal};
    hm_state_refuse(out, batch->status, "%.*s", HM_TEXT(hm_buf_view(&batch->reason)));
    hm_state_set_result(state, &result, out);
}

/* The outcome has an index even if nothing changes, so that the request can serve as a barrier. */
static void decide_sites(struct hm_state *state, const struct hm_request_sites *request,
                         struct hm_outcome *out)
{
    HM_LOCAL(hm_site_batch, batch);
    HM_LOCAL(site_changes, changes);
    changes = (struct site_changes){.state = state, .batch = &batch};
    if (!collect_changes(&changes, request)) {
        report_refusal(state, &batch, out);
        return;
    }
    emit_events(state, &changes, out);
    hm_outage_rules_apply_sites(state, changes.items, changes.count, out);
    if (changes.changes_traits) {
        hm_state_review_claims(state, out);
    }
    if (changes.may_free_claims) {
        hm_state_grant_waiting(state, out);
    }
    if (request->changes_count) { /* a read barrier changes nothing */
        hm_obsolete_rules_delete(state, out);
    }
    out->index = state->view.index;
}

void hm_decide_sites_2_0(struct hm_state *state, const struct hm_request_sites_2_0 *request,
                         struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_request_sites sites = hm_request_sites_from_2_0(request, &arena);
    decide_sites(state, &sites, out);
}

void hm_decide_keyed_sites(struct hm_state *state, const struct hm_request_keyed_sites *request,
                           struct hm_outcome *out)
{
    HM_LOCAL(hm_site_batch, batch);
    struct hm_request_sites sites;
    if (hm_request_sites_from_keyed(request, &batch.arena, &sites) == HM_OK) {
        decide_sites(state, &sites, out);
        return;
    }
    hm_site_batch_refuse(&batch, (struct hm_site_refusal){.code = HM_SITE_REFUSAL_INVALID},
                         "invalid request: a key of a site is unknown, repeated or malformed");
    report_refusal(state, &batch, out);
}
