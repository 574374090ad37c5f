/* Maintains one record per consumer, with its address, from which DNS builds the answers for
 * virtual hosts. The records are replicated, so that all DNS servers give the same answers. A
 * failed consumer keeps its record, marked as failed. */
#include "core/state/state_internal.h"
#include "core/wire/message.h"

#include <hivemind/sites.h>

/* Maximum number of records of failed consumers. Above this limit, the oldest is deleted. */
#define FAILED_MAX 16u

static const struct hm_record *find_consumer(const struct hm_state *state, struct hm_bytes key)
{
    return hm_records_of(&state->view.records, HM_SCOPE_CONSUMERS, key);
}

/* Writes the record of a consumer. Emits no event if it is unchanged. */
static void put_consumer(struct hm_state *state, struct hm_bytes key,
                         const struct hm_consumer *consumer, struct hm_outcome *out)
{
    struct hm_message message = {.kind = HM_MSG_consumer, .consumer = *consumer};
    hm_state_update_record(state, HM_SCOPE_CONSUMERS, key, &message, out);
}

/* Returns true if the consumer has failed and, unless `at` is NULL, has that IP address. */
static bool is_failed(const struct hm_record *record, const struct hm_addr *at)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    return hm_message_decode_only(record->value, HM_MSG_consumer, &arena, &message) == HM_OK &&
           message.consumer.failed && (!at || hm_addr_same_ip(at, &message.consumer.addr));
}

/* Returns true for an nginx instance that serves virtual hosts. A node that also has role dns is
 * excluded, because retaining its record would keep a name server in the zones. */
static bool is_nginx_for_sites(const struct hm_record *record)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    const struct hm_consumer *consumer = &message.consumer;
    return hm_message_decode_only(record->value, HM_MSG_consumer, &arena, &message) == HM_OK &&
           hm_roles_have(consumer->roles, consumer->roles_count, HM_NGINX_ROLE) &&
           !hm_roles_have(consumer->roles, consumer->roles_count, HM_NGINX_NO_SITES) &&
           !hm_roles_have(consumer->roles, consumer->roles_count, "dns");
}

/* Returns true if this is the only nginx record. That record is retained until its nginx
 * instance leaves or another one joins: without it, a federation would direct the clients of
 * virtual hosts to the backends instead of failing over to another data center. */
static bool is_last_nginx(const struct hm_state *state, const struct hm_record *record)
{
    struct hm_range all = hm_records_range(&state->view.records, HM_SCOPE_CONSUMERS);
    return is_nginx_for_sites(record) &&
           !HM_FIND(state->view.records.items + all.first, all.end - all.first, other,
                    *other != record && is_nginx_for_sites(*other));
}

void hm_state_forget_consumer(struct hm_state *state, const struct hm_authorization *authorization,
                              struct hm_outcome *out)
{
    struct hm_name lower = hm_name_lower(&authorization->name);
    const struct hm_record *record = find_consumer(state, hm_name_bytes(&lower));
    if (record && hm_authorization_roles_had(authorization) &&
        is_failed(record, &authorization->addr) && !is_last_nginx(state, record)) {
        hm_state_emit_record(state, HM_SCOPE_CONSUMERS, hm_name_bytes(&lower), NULL, out);
    }
}

/* Returns true for an nginx node without role dns, on which no zone's delegation can depend. */
static bool is_only_nginx(const struct hm_record *record)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    const struct hm_consumer *consumer = &message.consumer;
    return hm_message_decode_only(record->value, HM_MSG_consumer, &arena, &message) == HM_OK &&
           hm_roles_have(consumer->roles, consumer->roles_count, HM_NGINX_ROLE) &&
           !hm_roles_have(consumer->roles, consumer->roles_count, "dns");
}

void hm_state_forget_nginx(struct hm_state *state, const struct hm_name *name,
                           struct hm_outcome *out)
{
    const struct hm_name machine = hm_name_lower(name);
    const struct hm_name nodes[] = {machine, hm_authorization_nginx_of(&machine)};
    uint64_t index = out->index;
    HM_EACH(nodes, HM_COUNT(nodes), node) {
        const struct hm_record *record = find_consumer(state, hm_name_bytes(node));
        if (record && is_failed(record, NULL) && is_only_nginx(record) &&
            !is_last_nginx(state, record)) {
            hm_state_emit_record(state, HM_SCOPE_CONSUMERS, record->key, NULL, out);
        }
    }
    out->index = index;
}

/* Removes the oldest record of a failed consumer if there are more than FAILED_MAX. */
static void trim_failed_consumers(struct hm_state *state, struct hm_outcome *out)
{
    struct hm_range all = hm_records_range(&state->view.records, HM_SCOPE_CONSUMERS);
    const struct hm_record *first = NULL;
    size_t count = 0;
    for (size_t i = all.first; i < all.end; i++) {
        const struct hm_record *record = state->view.records.items[i];
        if (is_failed(record, NULL) && !is_last_nginx(state, record)) {
            count++;
            if (!first || record->index <= first->index) {
                first = record;
            }
        }
    }
    if (count > FAILED_MAX) {
        hm_state_emit_record(state, HM_SCOPE_CONSUMERS, first->key, NULL, out);
    }
}

static void mark_failed(struct hm_state *state, const struct hm_record *record, struct hm_bytes key,
                        struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    if (hm_message_decode_only(record->value, HM_MSG_consumer, &arena, &message) == HM_OK) {
        message.consumer.failed = true;
        put_consumer(state, key, &message.consumer, out);
        trim_failed_consumers(state, out);
    }
}

/* Called when the record `key` belongs to a member. If that member is an nginx instance and the
 * only other nginx record is marked as failed, deletes the failed record: its node may have been
 * revoked, and could then never leave. */
static void replace_last_nginx(struct hm_state *state, struct hm_bytes key, struct hm_outcome *out)
{
    struct hm_range all = hm_records_range(&state->view.records, HM_SCOPE_CONSUMERS);
    const struct hm_record *own = find_consumer(state, key), *other = NULL;
    size_t count = 0;
    if (!own || !is_nginx_for_sites(own)) {
        return;
    }
    for (size_t i = all.first; i < all.end && count < 2; i++) {
        const struct hm_record *record = state->view.records.items[i];
        if (record != own && is_nginx_for_sites(record)) {
            other = record;
            count++;
        }
    }
    if (count == 1 && is_failed(other, NULL)) {
        hm_state_emit_record(state, HM_SCOPE_CONSUMERS, other->key, NULL, out);
    }
}

void hm_state_write_consumer(struct hm_state *state, const struct hm_member *member,
                             struct hm_outcome *out)
{
    struct hm_name name = hm_name_lower(&member->name);
    struct hm_bytes key = hm_name_bytes(&name);
    if (member->feeds & HM_MEMBER_CONSUMES) {
        put_consumer(state, key,
                     &(struct hm_consumer){.addr = member->addr,
                                           .roles = member->roles,
                                           .roles_count = member->roles_count},
                     out);
        replace_last_nginx(state, key, out);
    } else {
        HM_LOCAL(hm_arena, arena);
        struct hm_authorization authorization;
        if (hm_authorization_of_key(&state->view, &member->id, &arena, &authorization)) {
            authorization.name = name;
            authorization.addr = member->addr;
            hm_state_forget_consumer(state, &authorization, out);
        }
        hm_state_displace_consumer(state, &name, false, out);
    }
}

void hm_state_displace_consumer(struct hm_state *state, const struct hm_name *name, bool failed,
                                struct hm_outcome *out)
{
    struct hm_name lower = hm_name_lower(name);
    struct hm_bytes key = hm_name_bytes(&lower);
    const struct hm_record *record = find_consumer(state, key);
    if (record && failed) {
        mark_failed(state, record, key, out);
    } else if (record && !is_failed(record, NULL)) {
        /* Only the record of a live consumer is deleted here. Any host can take the name of a
         * failed node, and a zone's delegation may depend on the failed node's record. */
        hm_state_emit_record(state, HM_SCOPE_CONSUMERS, key, NULL, out);
    }
}

void hm_state_keep_last_nginx(struct hm_state *state, const struct hm_name *name,
                              struct hm_outcome *out)
{
    struct hm_name lower = hm_name_lower(name);
    const struct hm_record *record = find_consumer(state, hm_name_bytes(&lower));
    if (record && is_last_nginx(state, record)) {
        mark_failed(state, record, hm_name_bytes(&lower), out);
    }
}
