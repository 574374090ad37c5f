/* A state machine with real tokens and authorization records. The state machine does not verify
 * signatures, so the key endorsements are unsigned. */
#pragma once

#include "core/crypto/enroll_frames.h"
#include "core/crypto/offline_token.h"
#include "core/log/replica.h"
#include "core/state/authorization/authorization.h"
#include "core/state/authorization/join_token_rules.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

#define LEADER 1u
#define DAY_MS HM_TOKEN_DAY_MS

/* A cluster whose only member is c1, which has key LEADER. */
struct world {
    struct hm_state *state;
    struct hm_replica replica;
    uint64_t now_ms;
    uint32_t feature; /* level of the members that join; 0: the level of this release */
    struct hm_arena arena;
};

static inline void world_fini(struct world *world)
{
    hm_replica_fini(&world->replica);
    hm_state_free(world->state);
    hm_arena_fini(&world->arena);
}

/* The public key of node or token `number`; the id of such a token is `number`. */
static inline struct hm_bytes key_of(struct world *world, uint16_t number)
{
    uint8_t key[HM_PUBLIC_KEY_BYTES] = {(uint8_t)number, (uint8_t)(number >> 8)};
    return hm_arena_copy(&world->arena, (struct hm_bytes){key, sizeof key});
}

static inline struct hm_id id_of(struct world *world, uint16_t number)
{
    struct hm_id id = hm_key_id_of_public(key_of(world, number).data);
    id.bytes[0] = 1;
    return id;
}

/* Splits "host dns" into labels. */
static inline struct hm_label *split_roles(struct world *world, const char *text, uint32_t *count)
{
    struct hm_label *roles = hm_arena_alloc(&world->arena, 8, sizeof *roles);
    char role[HM_NAME_MAX + 1];
    *count = 0;
    for (int used; sscanf(text, "%63s%n", role, &used) == 1; text += used) {
        roles[(*count)++].name = hm_name_of(role);
    }
    return roles;
}

static inline struct hm_member member_of(struct world *world, uint16_t key, const char *name,
                                         const char *roles)
{
    struct hm_member member = {
        .id = id_of(world, key),
        .name = hm_name_of(name),
        .addr = {.family = 4, .ip = {10, 0, (uint8_t)(key >> 8), (uint8_t)key}, .port = 9610},
        .boot = 1,
        .feature = world->feature ? world->feature : HM_FEATURE_LEVEL};
    member.roles = split_roles(world, roles, &member.roles_count);
    return member;
}

static inline struct hm_outcome apply_as(struct world *world, uint16_t origin,
                                         const struct hm_message *request)
{
    HM_LOCAL(hm_buf, body);
    struct hm_outcome outcome;
    hm_message_encode(&body, request);
    struct hm_log_request entry = {
        .session = id_of(world, origin), .time_ms = ++world->now_ms, .request = hm_buf_view(&body)};
    hm_replica_apply(&world->replica, &entry, 0, &outcome);
    return outcome;
}

static inline enum hm_status apply(struct world *world, const struct hm_message *request)
{
    return apply_as(world, LEADER, request).status;
}

static inline void begin(struct world *world)
{
    world->state = hm_state_new();
    world->now_ms = 1000;
    hm_replica_init(&world->replica, &hm_state_machine, world->state);
    assert_int_equal(apply(world, &HM_MSG(request_bootstrap, .cluster = 7, .history = {{9}},
                                          .first_member = member_of(world, LEADER, "c1", "control"),
                                          .key = key_of(world, LEADER))),
                     HM_OK);
}

static inline const struct hm_view *view_of(const struct world *world)
{
    return hm_state_view(world->state);
}

static inline struct hm_token_terms terms_of(struct world *world, uint16_t token, const char *roles,
                                             uint32_t uses)
{
    struct hm_token_terms terms = {.public_key = key_of(world, token),
                                   .uses = uses,
                                   .issued_ms = ++world->now_ms,
                                   .until_ms = world->now_ms + 30 * DAY_MS};
    terms.roles = split_roles(world, roles, &terms.roles_count);
    return terms;
}

static inline enum hm_status create(struct world *world, struct hm_token_terms terms)
{
    return apply(world, &HM_MSG(request_token, .token = hm_state_token_id(terms.public_key),
                                .terms = terms, .lasts_ms = DAY_MS));
}

static inline enum hm_status join(struct world *world, uint16_t key, const char *name,
                                  const char *roles)
{
    return apply_as(world, key, &HM_MSG(request_join, member_of(world, key, name, roles))).status;
}

/* Authorizes a node with the endorsement (letter), and joins it. */
static inline enum hm_status admit(struct world *world, struct hm_endorsement endorsement,
                                   uint16_t key, const char *name, const char *roles)
{
    endorsement.public_key = key_of(world, key);
    enum hm_status status =
        apply(world, &HM_MSG(request_admit, endorsement, member_of(world, key, name, roles)));
    return status == HM_OK ? join(world, key, name, roles) : status;
}

static inline struct hm_endorsement online(struct world *world, uint16_t token)
{
    return (struct hm_endorsement){.kind = HM_ENDORSEMENT_JOINS, .signer = key_of(world, token)};
}

static inline struct hm_endorsement offline(struct world *world, struct hm_token_terms terms)
{
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, &HM_MSG(token_certificate, .terms = terms));
    return (struct hm_endorsement){.kind = HM_ENDORSEMENT_JOINS,
                                   .signer = terms.public_key,
                                   .certificate =
                                       hm_arena_copy(&world->arena, hm_buf_view(&bytes))};
}

static inline struct hm_endorsement by_daemon(struct world *world, uint16_t key)
{
    return (struct hm_endorsement){.kind = HM_ENDORSEMENT_NGINX, .signer = key_of(world, key)};
}

static const struct hm_endorsement by_root = {.kind = HM_ENDORSEMENT_ROOT};

/* Returns an enrollment request with a current challenge. */
static inline struct hm_message enrollment_of(struct world *world, uint16_t token, uint16_t key,
                                              const char *name)
{
    struct hm_message message =
        HM_MSG(request_enroll, .public_key = key_of(world, token), .key = key_of(world, key),
               .name = hm_name_of(name), .control = true,
               .challenge = {view_of(world)->index, world->now_ms});
    message.request_enroll.roles = split_roles(world, "host", &message.request_enroll.roles_count);
    return message;
}

static inline enum hm_status enroll(struct world *world, uint16_t token, uint16_t key,
                                    const char *name, struct hm_enroll_answer *out)
{
    struct hm_message message = enrollment_of(world, token, key, name);
    struct hm_outcome outcome = apply_as(world, LEADER, &message);
    if (outcome.status == HM_OK && out) {
        assert_true(outcome.data.size <= HM_ENROLL_REPLY_MAX - 70 - 9); /* signature, cluster id */
        assert_int_equal(hm_message_decode_only(hm_arena_copy(&world->arena, outcome.data),
                                                HM_MSG_enroll_answer, &world->arena, &message),
                         HM_OK);
        *out = message.enroll_answer;
    }
    return outcome.status;
}

static inline void remove_member(struct world *world, uint16_t key)
{
    assert_int_equal(apply_as(world, key, &HM_MSG(request_leave, id_of(world, key))).status, HM_OK);
}

static inline struct hm_revocation revoke_by(struct world *world, const char *name, uint32_t token)
{
    struct hm_message result;
    struct hm_outcome outcome =
        apply_as(world, LEADER, &HM_MSG(request_revoke, hm_name_of(name), token));
    assert_int_equal(outcome.status, HM_OK);
    assert_int_equal(
        hm_message_decode_only(outcome.data, HM_MSG_revocation, &world->arena, &result), HM_OK);
    return result.revocation;
}

static inline enum hm_status allow(struct world *world, const char *name, const char *roles,
                                   bool undo)
{
    struct hm_message request = HM_MSG(request_allow, .name = hm_name_of(name), .undo = undo);
    request.request_allow.roles = split_roles(world, roles, &request.request_allow.roles_count);
    return apply(world, &request);
}

static inline bool is_member(struct world *world, uint16_t key)
{
    struct hm_id id = id_of(world, key);
    return hm_members_find(&view_of(world)->members, &id) != NULL;
}

static inline bool is_revoked(struct world *world, uint16_t key)
{
    struct hm_id id = id_of(world, key);
    return hm_authorization_is_revoked(view_of(world), &id);
}

/* If `role` is NULL, returns whether the key is authorized at all. */
static inline bool is_allowed(struct world *world, uint16_t key, const char *role)
{
    struct hm_id id = id_of(world, key);
    struct hm_authorization authorization;
    return hm_authorization_of_key(view_of(world), &id, &world->arena, &authorization) &&
           !authorization.revoked && (!role || hm_authorization_allows(&authorization, role));
}
