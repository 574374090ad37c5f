/* Reservations of virtual hosts. When the last host that served a virtual host fails, leaves or
 * withdraws it, a record of scope vhosts_reserved reserves the name for its service for a day,
 * so that a machine restart cannot change its owner. After a failure, the record of scope vhosts
 * also remains, so that DNS and nginx treat the name as unavailable instead of unknown. Another
 * service can get the name earlier only through an operator's request_takeover, or on the host that
 * served the name last (vhost_grants.c). A virtual host that a running service dropped is not
 * reserved. */
#include "core/state/authorization/authorization.h"
#include "core/state/authorization/name_list_rules.h"
#include "core/state/sites/declared_sites.h"
#include "core/state/state_internal.h"

/* The duration of a reservation and the time that a service has to announce a virtual host after
 * taking it over (both in log time), and the maximum number of reservations. */
#define RESERVED_MS  (24u * 3600u * 1000u)
#define TAKEOVER_MS  60000u
#define RESERVED_MAX 16384u

/* Event limit for one request, below HM_STATE_EVENTS_MAX. The leader repeats the request for the
 * remaining reservations. */
#define END_EVENTS_MAX 2048u
/* Reservations are evicted in batches of this size, because selecting them requires a full scan. */
#define EVICTION_BATCH 1024u

/* ---- putting and deleting the records ---- */

static bool owner_of(const struct hm_state *state, struct hm_bytes key, struct hm_name *owner)
{
    const struct hm_record *record = hm_state_find_vhost(state, key);
    return record && hm_name_set(owner, (const char *)record->value.data, record->value.size);
}

void hm_state_free_vhost(struct hm_state *state, struct hm_bytes key, struct hm_outcome *out)
{
    struct hm_name next;
    struct hm_allowed_vhosts allowed = hm_state_allowed_vhosts(&state->view.records);
    if (hm_state_allows_vhost(&allowed, key) && hm_claims_next_owner(&state->claims, key, &next)) {
        struct hm_bytes value = hm_name_bytes(&next);
        hm_state_emit_record(state, HM_SCOPE_VHOSTS, key, &value, out);
    } else if (hm_state_find_vhost(state, key)) {
        hm_state_emit_record(state, HM_SCOPE_VHOSTS, key, NULL, out);
    }
}

/* `key` must not point into the record, which this function deletes. */
static void end_reservation(struct hm_state *state, struct hm_bytes key, struct hm_outcome *out)
{
    struct hm_name owner;
    hm_state_emit_record(state, HM_SCOPE_RESERVED, key, NULL, out);
    if (!owner_of(state, key, &owner) || !hm_claims_held(&state->claims, key, &owner)) {
        hm_state_free_vhost(state, key, out);
    }
}

/* ---- eviction ---- */

struct candidate {
    uint64_t granted;
    struct hm_bytes key;
};

static int latest_first(const void *left, const void *right)
{
    const struct candidate *a = left;
    const struct candidate *b = right;
    return a->granted == b->granted ? hm_bytes_compare(a->key, b->key)
                                    : (a->granted < b->granted) - (a->granted > b->granted);
}

/* The table fills up when a client announces and withdraws thousands of names. The most recently
 * granted names are evicted first, so that established virtual hosts keep their reservations. */
void hm_state_evict_reservations(struct hm_state *state, size_t more, struct hm_outcome *out)
{
    const struct hm_records *records = &state->view.records;
    struct hm_range range = hm_records_range(records, HM_SCOPE_RESERVED);
    size_t count = range.end - range.first;
    if (count + more <= RESERVED_MAX) {
        return;
    }
    HM_LOCAL(hm_arena, arena);
    struct candidate *all = hm_arena_alloc(&arena, count, sizeof *all);
    for (size_t i = 0; i < count; i++) {
        const struct hm_record *record = records->items[range.first + i];
        /* A malformed record is evicted first. */
        struct hm_vacant_vhost reserved = {.granted = UINT64_MAX};
        (void)hm_view_read_reserved(record->value, &reserved);
        all[i] = (struct candidate){reserved.granted, hm_arena_copy(&arena, record->key)};
    }
    HM_SORT(all, count, latest_first);
    size_t too_many = count + more - RESERVED_MAX;
    size_t going = hm_max(too_many, EVICTION_BATCH);
    for (size_t i = 0; i < count && i < going; i++) {
        end_reservation(state, all[i].key, out);
    }
}

/* ---- creation and expiry ---- */

static void put_reservation(struct hm_state *state, struct hm_bytes key,
                            const struct hm_vacant_vhost *vacant, struct hm_outcome *out)
{
    struct hm_message message = {.kind = HM_MSG_vacant_vhost, .vacant_vhost = *vacant};

    hm_state_put_record(state, HM_SCOPE_RESERVED, key, &message, out);
}

void hm_state_reserve(struct hm_state *state, const struct hm_id *host,
                      const struct hm_claim *claim, bool failed, struct hm_outcome *out)
{
    put_reservation(
        state, claim->key,
        &(struct hm_vacant_vhost){.service = claim->owner,
                                  .until_ms = state->time_ms + RESERVED_MS,
                                  .granted = hm_state_find_vhost(state, claim->key)->index,
                                  .host = *host},
        out);
    if (!failed) {
        hm_state_emit_record(state, HM_SCOPE_VHOSTS, claim->key, NULL, out);
    }
}

void hm_state_end_reserved(struct hm_state *state, uint64_t until_ms, struct hm_outcome *out)
{
    const struct hm_records *records = &state->view.records;
    struct hm_name scope = hm_name_of(HM_SCOPE_RESERVED);
    size_t at = hm_records_range(records, HM_SCOPE_RESERVED).first;
    while (out->events < END_EVENTS_MAX && at < records->count &&
           hm_name_equal(&records->items[at]->scope, &scope)) {
        struct hm_vacant_vhost reserved;
        const struct hm_record *record = records->items[at];
        if (hm_view_read_reserved(record->value, &reserved) && reserved.until_ms > until_ms) {
            at++;
            continue;
        }
        struct hm_bytes key = hm_bytes_copy(record->key);
        end_reservation(state, key, out);
        at = hm_records_after(records, &scope, key); /* changes in scope vhosts shift indexes */
        hm_bytes_free(key);
    }
}

/* ---- taking over ---- */

/* Returns true, with the refusal in `out`, if the service may not take over the virtual host. */
static bool is_takeover_refused(const struct hm_state *state, const struct hm_claim *claim,
                                struct hm_outcome *out)
{
    struct hm_vacant_vhost reserved;
    struct hm_name owner;
    struct hm_allowed_vhosts allowed = hm_state_allowed_vhosts(&state->view.records);
    if (hm_declarations_forbid_claim(&state->view.records, claim, out->reason)) {
        out->status = HM_NAME_TAKEN;
    } else if (!hm_state_allows_vhost(&allowed, claim->key)) {
        hm_state_explain_outside(&allowed, claim->key, out->reason);
        out->status = HM_DENIED;
    } else if (!hm_view_reserved(&state->view, claim->key, &reserved) &&
               owner_of(state, claim->key, &owner) && !hm_name_equal(&owner, &claim->owner)) {
        hm_state_refuse(out, HM_NAME_TAKEN,
                        "%.*s belongs to service %s, which is still announced: withdraw the "
                        "virtual host from that service first",
                        hm_state_display_size(claim->key), (const char *)claim->key.data,
                        owner.text);
    }
    return out->status != HM_OK;
}

bool hm_state_refuses_takeover(const struct hm_state *state,
                               const struct hm_request_takeover *request, struct hm_outcome *out)
{
    return HM_FIND(request->claims, request->claims_count, claim,
                   is_takeover_refused(state, claim, out));
}

/* Transfers a reserved virtual host to the service: immediately if one of the service's hosts
 * already claims it, and otherwise by a reservation that gives the operator one minute to
 * announce it. */
static void transfer_vhost(struct hm_state *state, const struct hm_claim *claim,
                           struct hm_outcome *out)
{
    struct hm_vacant_vhost reserved;
    struct hm_bytes owner = hm_name_bytes(&claim->owner);
    bool is_known = hm_state_find_vhost(state, claim->key) != NULL;
    bool waits = hm_claims_held(&state->claims, claim->key, &claim->owner);
    if (!hm_view_reserved(&state->view, claim->key, &reserved)) {
        return; /* the virtual host is free, or already belongs to the service */
    }
    if (!waits && hm_name_equal(&reserved.service, &claim->owner) &&
        reserved.until_ms > state->time_ms + TAKEOVER_MS) {
        return; /* do not let an arbitrary host shorten the reservation */
    }
    if (waits) {
        hm_state_emit_record(state, HM_SCOPE_RESERVED, claim->key, NULL, out);
    } else {
        put_reservation(state, claim->key,
                        &(struct hm_vacant_vhost){.service = claim->owner,
                                                  .until_ms = state->time_ms + TAKEOVER_MS,
                                                  .granted = state->view.index + 1},
                        out);
    }
    if (waits || is_known) {
        hm_state_emit_record(state, HM_SCOPE_VHOSTS, claim->key, &owner, out);
    }
}

void hm_decide_takeover(struct hm_state *state, const struct hm_request_takeover *request,
                        struct hm_outcome *out)
{
    const struct hm_member *member = hm_members_find(&state->view.members, &state->origin);
    if (!member ||
        !(hm_member_has_role(member, HM_ROLE_HOST) || hm_member_has_role(member, "control"))) {
        hm_state_refuse(out, HM_DENIED,
                        "only nodes with the host or control role can take over a virtual host");
    } else if (!hm_state_refuses_names(state, (struct hm_announcer){&member->id, &member->name},
                                       NULL, request->claims, request->claims_count, out)) {
        (void)hm_state_refuses_takeover(state, request, out);
    }
    for (uint32_t i = 0; i < request->claims_count && out->status == HM_OK; i++) {
        transfer_vhost(state, &request->claims[i], out);
    }
    if (out->events) {
        hm_state_grant_waiting(state, out);
    }
}
