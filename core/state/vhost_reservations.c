/* Reserved virtual hosts. When the last host that served a virtual host has failed, left or
 * withdrawn it, it stays its service's for a day, as a record of scope vhosts_reserved: a site does
 * not change hands because a machine is restarted. After a failure the record of scope vhosts stays
 * as well, so that DNS and nginx know the name and say that it is down instead of unknown. Another
 * service gets it earlier only by a request_take, which a person makes, or on the host that served
 * it last, as when a service is renamed (vhost_grants.c). One that its service goes on without is
 * not reserved. */
#include "core/base/memory.h"
#include "core/state/permits.h"
#include "core/state/state_internal.h"

/* In log time: how long an unserved virtual host stays reserved for its service, and how long a
 * service that takes one over has to announce it; and the most reservations. */
#define RESERVED_MS  (24u * 3600u * 1000u)
#define TAKEN_MS     60000u
#define RESERVED_MAX 16384u

/* Limit for the events of one request, below HM_STATE_EVENTS_MAX; the leader asks again for the
 * rest. */
#define END_EVENTS_MAX 2048u
/* When there are too many reservations, this many end together, because finding them means looking
 * at all. */
#define CROWDED_OUT 1024u

/* ---- putting and deleting the records ---- */

static bool owner_of(const struct hm_state *state, struct hm_bytes key, struct hm_name *owner)
{
    const struct hm_record *record = hm_state_find_vhost(state, key);
    return record && hm_name_set(owner, (const char *)record->value.data, record->value.size);
}

void hm_state_free_vhost(struct hm_state *state, struct hm_bytes key, struct hm_outcome *out)
{
    struct hm_name next;
    struct hm_allowed allowed = hm_state_allowed(&state->view.records);
    if (hm_state_allows(&allowed, key) && hm_claims_next_owner(&state->claims, key, &next)) {
        struct hm_bytes value = hm_name_bytes(&next);
        hm_state_emit_record(state, HM_SCOPE_VHOSTS, key, &value, out);
    } else if (hm_state_find_vhost(state, key)) {
        hm_state_emit_record(state, HM_SCOPE_VHOSTS, key, NULL, out);
    }
}

/* `key` is not the record's own. */
static void end_reservation(struct hm_state *state, struct hm_bytes key, struct hm_outcome *out)
{
    struct hm_name owner;
    hm_state_emit_record(state, HM_SCOPE_RESERVED, key, NULL, out);
    if (!owner_of(state, key, &owner) || !hm_claims_held(&state->claims, key, &owner)) {
        hm_state_free_vhost(state, key, out);
    }
}

/* ---- the bound ---- */

struct candidate {
    uint64_t granted;
    struct hm_bytes key; /* owned */
};

static int latest_first(const void *left, const void *right)
{
    const struct candidate *a = left;
    const struct candidate *b = right;
    return a->granted == b->granted ? hm_bytes_compare(a->key, b->key)
                                    : (a->granted < b->granted) - (a->granted > b->granted);
}

/* Ends reservations when there is no room for more, which happens when somebody announces and
 * withdraws thousands of names. Those that were granted last end first, so that older sites keep
 * theirs. */
void hm_state_make_room_reserved(struct hm_state *state, size_t more, struct hm_outcome *out)
{
    const struct hm_records *records = &state->view.records;
    struct hm_range range = hm_records_range(records, HM_SCOPE_RESERVED);
    size_t count = range.end - range.first;
    if (count + more <= RESERVED_MAX) {
        return;
    }
    HM_AUTO_FREE struct candidate *all = hm_alloc(count, sizeof *all);
    for (size_t i = 0; i < count; i++) {
        const struct hm_record *record = records->items[range.first + i];
        /* A record that does not decode ends first. */
        struct hm_vacant_vhost reserved = {.granted = UINT64_MAX};
        (void)hm_view_read_reserved(record->value, &reserved);
        all[i] = (struct candidate){reserved.granted, hm_bytes_copy(record->key)};
    }
    HM_SORT(all, count, latest_first);
    size_t too_many = count + more - RESERVED_MAX;
    size_t going = hm_max(too_many, CROWDED_OUT);
    for (size_t i = 0; i < count; i++) {
        if (i < going) {
            end_reservation(state, all[i].key, out);
        }
        hm_bytes_free(all[i].key);
    }
}

/* ---- beginning and end ---- */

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
    while (out->events < END_EVENTS_MAX && at < hm_records_range(records, HM_SCOPE_RESERVED).end) {
        struct hm_vacant_vhost reserved;
        const struct hm_record *record = records->items[at];
        if (hm_view_read_reserved(record->value, &reserved) && reserved.until_ms > until_ms) {
            at++;
            continue;
        }
        struct hm_bytes key = hm_bytes_copy(record->key);
        end_reservation(state, key, out);
        at = hm_records_after(records, &scope, key); /* scope vhosts, before it, has changed */
        hm_bytes_free(key);
    }
}

/* ---- taking over ---- */

/* Must the service not take the virtual host over? The reason says why. */
static bool is_kept_back(const struct hm_state *state, const struct hm_claim *claim,
                         struct hm_outcome *out)
{
    struct hm_vacant_vhost reserved;
    struct hm_name owner;
    struct hm_allowed allowed = hm_state_allowed(&state->view.records);
    if (!hm_state_allows(&allowed, claim->key)) {
        hm_state_tell_outside(&allowed, claim->key, out->reason);
        out->status = HM_DENIED;
    } else if (!hm_view_reserved(&state->view, claim->key, &reserved) &&
               owner_of(state, claim->key, &owner) && !hm_name_equal(&owner, &claim->owner)) {
        hm_state_refuse(out, HM_NAME_TAKEN,
                        "%.*s belongs to service %s, which is still announced: withdraw the "
                        "virtual host from that service first",
                        hm_state_shown(claim->key), (const char *)claim->key.data, owner.text);
    }
    return out->status != HM_OK;
}

bool hm_state_refuses_take(const struct hm_state *state, const struct hm_request_take *request,
                           struct hm_outcome *out)
{
    return HM_FIND(request->claims, request->claims_count, claim, is_kept_back(state, claim, out));
}

/* Gives the virtual host to the service: at once if one of its hosts waits for it, else when a host
 * claims it within a minute, which the person who asked for this will see to. */
static void take_over(struct hm_state *state, const struct hm_claim *claim, struct hm_outcome *out)
{
    struct hm_vacant_vhost reserved;
    struct hm_bytes owner = hm_name_bytes(&claim->owner);
    bool is_known = hm_state_find_vhost(state, claim->key) != NULL;
    bool waits = hm_claims_held(&state->claims, claim->key, &claim->owner);
    if (!hm_view_reserved(&state->view, claim->key, &reserved)) {
        return; /* it is free, or the service's already */
    }
    if (!waits && hm_name_equal(&reserved.service, &claim->owner) &&
        reserved.until_ms > state->time_ms + TAKEN_MS) {
        return; /* any host may ask for this, which would cut the reservation short */
    }
    if (waits) {
        hm_state_emit_record(state, HM_SCOPE_RESERVED, claim->key, NULL, out);
    } else {
        put_reservation(state, claim->key,
                        &(struct hm_vacant_vhost){.service = claim->owner,
                                                  .until_ms = state->time_ms + TAKEN_MS,
                                                  .granted = state->view.index + 1},
                        out);
    }
    if (waits || is_known) {
        hm_state_emit_record(state, HM_SCOPE_VHOSTS, claim->key, &owner, out);
    }
}

void hm_decide_take(struct hm_state *state, const struct hm_request_take *request,
                    struct hm_outcome *out)
{
    const struct hm_member *member = hm_members_find(&state->view.members, &state->origin);
    if (!member ||
        !(hm_member_has_role(member, HM_ROLE_HOST) || hm_member_has_role(member, "control"))) {
        hm_state_refuse(out, HM_DENIED,
                        "only nodes with the host or control role can take over a virtual host");
    } else {
        (void)hm_state_refuses_take(state, request, out);
    }
    for (uint32_t i = 0; i < request->claims_count && out->status == HM_OK; i++) {
        take_over(state, &request->claims[i], out);
    }
    if (out->events) {
        hm_state_grant_waiting(state, out); /* a wildcard that has waited gets its rule */
    }
}
