/* For tests of the state machine whose subject is not admission. */
#pragma once

#include "core/log/replica.h"
#include "core/state/authorization/authorization_rules.h"
#include "core/state/state_internal.h"

static const struct hm_authorization_record_path all_lites_path = {"all-lites"};

static inline void set_permit_record(struct hm_state *state,
                                     struct hm_authorization_record_path path,
                                     const struct hm_authorization *authorization)
{
    HM_LOCAL(hm_buf, value);
    struct hm_name scope = hm_name_of(HM_SCOPE_PERMITS);
    struct hm_bytes key = hm_bytes_of_text(path.text);
    if (authorization) {
        hm_message_encode(&value, &(struct hm_message){.kind = HM_MSG_authorization,
                                                       .authorization = *authorization});
        hm_records_put(&state->view.records, &scope, key, hm_buf_view(&value), state->view.index);
    } else {
        hm_records_delete(&state->view.records, &scope, key, state->view.index);
    }
}

/* Writes the authorization record that a member has after its join, without an event. False: the
 * key or the name is known already, and nothing was written. */
static inline bool lend_authorization(struct hm_state *state, const struct hm_member *member)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_role_set roles = hm_authorization_wanted(member);
    struct hm_authorization authorization;
    if (hm_authorization_of_key(&state->view, &member->id, &arena, &authorization) ||
        hm_authorization_of_name(&state->view, &member->name, &arena, &authorization)) {
        return false;
    }
    authorization = (struct hm_authorization){.name = member->name,
                                              .key.id = hm_key_id_in(&member->id),
                                              .addr = member->addr,
                                              .roles = roles.items,
                                              .roles_count = roles.count,
                                              .is_control = hm_member_has_role(member, "control")};
    struct hm_role_set held = {.count = 0};
    authorization.had = hm_authorization_roles_had(&authorization) |
                        hm_authorization_add_held_roles(&authorization, &held);
    authorization.held_roles = held.items;
    authorization.held_roles_count = held.count;
    set_permit_record(state, hm_authorization_path("node", &member->name), &authorization);
    set_permit_record(state, hm_authorization_key_path(&member->id),
                      &(struct hm_authorization){.name = member->name});
    return true;
}

/* Like hm_replica_apply(), but the unknown nodes that join in this entry, and lite clients, are
 * authorized while it is applied. They keep no authorization record, so the events and indexes that
 * a test sees are only those of its own requests. */
static inline void apply_with_authorized_joins(struct hm_replica *replica,
                                               const struct hm_log_request *entry,
                                               struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_state *state = replica->context;
    struct hm_message request;
    struct hm_joiner *joiners = NULL;
    struct hm_joiner single;
    uint32_t count = 0;
    if (hm_message_decode_only(entry->request, HM_MSG_request_join, &arena, &request) == HM_OK) {
        single = (struct hm_joiner){.member = request.request_join.member};
        joiners = &single;
        count = 1;
    } else if (hm_message_decode_only(entry->request, HM_MSG_request_joins, &arena, &request) ==
               HM_OK) {
        joiners = request.request_joins.joiners;
        count = request.request_joins.joiners_count;
    }
    bool lends_to_lites =
        hm_message_decode_only(entry->request, HM_MSG_request_keep, &arena, &request) == HM_OK &&
        !hm_authorization_allows_all_lites(&state->view);
    if (lends_to_lites) {
        set_permit_record(state, all_lites_path, &(struct hm_authorization){0});
    }
    HM_FILTER(joiners, count, joiner, lend_authorization(state, &joiner->member));
    hm_replica_apply(replica, entry, 0, out);
    if (lends_to_lites) {
        set_permit_record(state, all_lites_path, NULL);
    }
    HM_EACH(joiners, count, joiner) {
        set_permit_record(state, hm_authorization_path("node", &joiner->member.name), NULL);
        set_permit_record(state, hm_authorization_key_path(&joiner->member.id), NULL);
    }
}
