/* Authorization records: which machines may be members, and with which roles
 * (docs/security/node-keys.md). They are records of scope permits, whose values are messages
 * `authorization`. Names in their keys are in lower case.
 *
 *   node/NAME      the authorization record of a machine
 *   key/KEY        `name` is the machine that has this key; with `revoked`, the deny list
 *   revoked/NAME   tokens for this name that were issued before `away_ms` are invalid
 *   demoted/NAME   the same after the removal of a role, for the names NAME and NAME-nginx
 *   lite/NAME      `key` is the ID and the key of the lite client that may have this name
 *   all-lites      any lite client may register under a free name
 *   exposed/ROLE   `name` was revoked, and could read the secrets of the role
 *
 * The records names/.. have another format (name_lists.h). */
#pragma once

#include "core/crypto/node_key.h"
#include "core/state/state.h"

#define HM_ROLE_LITE  "lite"  /* the argument of `hivemind allow` for lite clients */
#define HM_ROLE_STATE "state" /* the pseudo-role of a plain host that carries feed `state` */
/* Maximum number of authorized machines; also the size of the deny list. */
#define HM_AUTHORIZATIONS_MAX      16384u
#define HM_AUTHORIZATION_ROLES_MAX 64u

/* The privileges that a machine was ever granted, as bits. */
enum {
    HM_HAD_STATE = 1,   /* the key has had a role that reads all records */
    HM_HAD_CONTROL = 2, /* the key has had role control */
    /* The machine may know the secrets of roles that `held_roles` does not list: it could grant
     * itself any role, or the list is full. */
    HM_HAD_ANY_ROLE = 4,
};

/* A set of roles. */
struct hm_role_set {
    struct hm_label items[HM_AUTHORIZATION_ROLES_MAX];
    uint32_t count;
};

bool hm_roles_have(const struct hm_label *roles, uint32_t count, const char *role);
/* Adds the roles that the set lacks, as many as fit. */
void hm_role_set_add(struct hm_role_set *set, const struct hm_label *roles, uint32_t count);
/* Returns the roles that must be authorized for a member with these roles and feeds. */
struct hm_role_set hm_authorization_wanted(const struct hm_member *member);
/* Appends the roles that `wanted` needs and `has` lacks, each after a space. False: none. */
bool hm_authorization_append_missing_roles(const struct hm_member *wanted,
                                           const struct hm_member *has, struct hm_buf *out);
static inline bool hm_authorization_allows(const struct hm_authorization *authorization,
                                           const char *role)
{
    return hm_roles_have(authorization->roles, authorization->roles_count, role);
}
/* Returns the HM_HAD_* bits for the current and all earlier roles of the machine. */
uint8_t hm_authorization_roles_had(const struct hm_authorization *authorization);
/* Adds the current and all earlier roles of the machine, except host, to `set`. Returns
 * HM_HAD_ANY_ROLE if the set is then full and may therefore be incomplete, and otherwise 0. */
uint8_t hm_authorization_add_held_roles(const struct hm_authorization *authorization,
                                        struct hm_role_set *set);

/* Returns the name of the node in a machine's nginx instance. */
struct hm_name hm_authorization_nginx_of(const struct hm_name *machine);
/* Returns true if the name is reserved for an nginx instance, and sets `machine` to the name of
 * the instance's machine. */
bool hm_authorization_is_nginx_name(const struct hm_name *name, struct hm_name *machine);

/* The key of a record of scope permits: WORD/NAME, in lower case. */
struct hm_authorization_record_path {
    char text[16 + HM_NAME_MAX];
};
struct hm_authorization_record_path hm_authorization_path(const char *word,
                                                          const struct hm_name *name);
struct hm_authorization_record_path hm_authorization_key_path(const struct hm_id *id);
/* Returns the path demoted/NAME, which is the same for a machine and its nginx instance. */
struct hm_authorization_record_path hm_authorization_demotion_path(const struct hm_name *name);
/* Returns the records whose keys begin with this word and a slash. */
struct hm_range hm_authorization_range(const struct hm_view *view, const char *word);
/* Decodes a record into `arena`. Returns false if `record` is NULL or malformed. */
bool hm_authorization_read(const struct hm_record *record, struct hm_arena *arena,
                           struct hm_authorization *out);
/* Decodes the record at `path` into `arena`. Returns false if there is no such record. */
bool hm_authorization_get(const struct hm_view *view, struct hm_authorization_record_path path,
                          struct hm_arena *arena, struct hm_authorization *out);
/* Returns the authorization of a machine's nginx key: the name NAME-nginx and role nginx. */
struct hm_authorization hm_authorization_for_nginx_key(const struct hm_authorization *machine,
                                                       struct hm_arena *arena);
/* Finds the authorization for a node ID or key ID: the machine's record, the nginx part of that
 * record, or an entry of the deny list. Returns false if the key is unknown. */
bool hm_authorization_of_key(const struct hm_view *view, const struct hm_id *id,
                             struct hm_arena *arena, struct hm_authorization *out);
/* Finds the authorization for a node name, ignoring the deny list. Returns false if the name is
 * not bound to a key. */
bool hm_authorization_of_name(const struct hm_view *view, const struct hm_name *name,
                              struct hm_arena *arena, struct hm_authorization *out);
/* Returns true if the key of this node ID is on the deny list. */
bool hm_authorization_is_revoked(const struct hm_view *view, const struct hm_id *id);
/* Returns true if `key_id` already belongs to a different public key. A key ID has only 96 bits. */
bool hm_authorization_is_collision(const struct hm_view *view, const struct hm_id *key_id,
                                   struct hm_bytes public_key);

/* Sets `out` to `requester` without the roles that are not authorized. `roles` provides the storage
 * for the roles of `out`. Returns false if the key is not authorized or was revoked. */
bool hm_authorization_restrict(const struct hm_view *view, const struct hm_member *requester,
                               struct hm_role_set *roles, struct hm_member *out);
/* Returns true, with the refusal in `out`, if the lite client may not register. */
bool hm_state_refuses_lite(const struct hm_state *state, const struct hm_lite *lite,
                           struct hm_outcome *out);
/* Returns true, with the refusal in `out`, if the request concerns a lite client that is not
 * authorized. Such a request need not be appended to the log. */
bool hm_state_refuses_lapse(const struct hm_state *state, const struct hm_request_lapse *request,
                            struct hm_outcome *out);

/* Return true, with the refusal in `out`, if the request would be rejected at log time
 * `time_ms`. Such a request need not be appended to the log. The statuses are:
 *
 *   HM_NOT_FOUND     the token is unknown
 *   HM_DENIED        the token is expired, used up, revoked, or for another name; or the daemon
 *                    that signed the endorsement lacks role nginx
 *   HM_CONFLICT      the key was revoked
 *   HM_BAD_CONFIG    the key is bound to another name
 *   HM_NAME_TAKEN    the name belongs to another machine, which the token cannot replace; or the
 *                    name is not in the token's name list
 *   HM_EXISTS        the token can replace that machine once the member is removed
 *   HM_STALE         the enrollment request lacks a current challenge
 *   HM_FULL          a table is full
 *   HM_BAD_ARGUMENT  the request is malformed
 */
bool hm_state_refuses_admit(const struct hm_state *state, const struct hm_request_admit *request,
                            uint64_t time_ms, struct hm_outcome *out);
bool hm_state_refuses_enroll(const struct hm_state *state, const struct hm_request_enroll *request,
                             uint64_t time_ms, struct hm_outcome *out);
/* Completes the HM_STALE answer to an enrollment request: adds a challenge that is issued at log
 * time `time_ms`, and the roles of the token with this ID. Allocates both in `arena`. */
void hm_state_challenge_enrollment(const struct hm_state *state, uint32_t id, uint64_t time_ms,
                                   struct hm_arena *arena, struct hm_enroll_answer *answer);
