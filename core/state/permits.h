/* Who may be a member of a secure cluster, and with which roles: the records of scope permits
 * (docs/security/node-keys.md). A cluster that is open has none. Letters are messages
 * signed_letter, and all other values messages `permit`:
 *
 *   secure             the cluster is secure; `roles` are allowed to all members
 *   key/KEY            the permit of a key
 *   lite/NAME          `by` is the id of the lite host that may have this name, in lower case
 *   token/TOKEN        `by` is the key that has made this join token
 *   letter/KEY/SIGNER  one control node has introduced another one
 *   open/ROLE          role dns or nginx had a secret while the cluster was open
 *   exposed/ROLE       `name` was revoked, and could read the secrets of role dns or nginx
 *   exposed/state      the same for role control: it could tell consumers false records */
#pragma once

#include "core/state/state.h"
#include "core/wire/node_key.h"
#include "core/wire/role_records.h"

#define HM_ROLE_LITE        "lite" /* the word of `hivemind allow` for lite hosts; no member has it */
#define HM_ROLE_STATE       "state" /* that for a plain host which carries feed `state` */
#define HM_EXPOSED_STATE    HM_EXPOSED "state"
#define HM_PERMITS_MAX      16384u
#define HM_PERMIT_ROLES_MAX 64u
/* A set of roles. */
struct hm_role_set {
    struct hm_label items[HM_PERMIT_ROLES_MAX];
    uint32_t count;
};

bool hm_roles_have(const struct hm_label *roles, uint32_t count, const char *role);
/* Adds those that the set lacks, as many as fit. */
void hm_role_set_add(struct hm_role_set *set, const struct hm_label *roles, uint32_t count);
/* Does the member need the word HM_ROLE_STATE in its permit? */
bool hm_permits_needs_state(const struct hm_member *member);
/* What has to be allowed for the member to be as it is described. */
struct hm_role_set hm_permits_wanted(const struct hm_member *member);
/* Appends what `wanted` needs and `has` lacks, each word behind a space. False: nothing. */
bool hm_permits_put_lacking(const struct hm_member *wanted, const struct hm_member *has,
                            struct hm_buf *out);

bool hm_state_is_secure(const struct hm_state *state);
/* The records whose keys begin with this word and a slash. */
struct hm_range hm_permits_range(const struct hm_view *view, const char *word);
/* Decodes a record into `arena`, and with `key` the id behind the slash. False: `record` is NULL,
 * or of another form. */
bool hm_permits_read(const struct hm_record *record, struct hm_arena *arena, struct hm_permit *out,
                     struct hm_id *key);
/* The record WORD/ID, or with an `id` of NULL the record WORD. False: there is none. */
bool hm_permits_find(const struct hm_view *view, const char *word, const struct hm_id *id,
                     struct hm_arena *arena, struct hm_permit *out);
/* Does the name look like the id of a key? No node may have it: `revoke` takes both. */
bool hm_permits_is_key_id(const struct hm_name *name);
/* Has this key ever had the right to role nginx, and is now away or without it? It may know the
 * secret of that role, and have made tokens, although no list of members shows an nginx. */
bool hm_permits_is_hidden_nginx(const struct hm_permit *permit);
/* Was that key revoked? */
bool hm_permits_is_revoked(const struct hm_view *view, const struct hm_id *id);
/* May `member` stand for the host that had its name, with this id and address? In a secure cluster
 * anybody can take a free name, so it needs that one's key or IP address, or a control node has let
 * its key in under this name. */
bool hm_permits_is_successor(const struct hm_view *view, const struct hm_member *member,
                             const struct hm_id *id, const struct hm_addr *addr);

/* Gives the member that a node may become: `asker` without the roles that wait for `hivemind
 * allow`, which are in `roles`. False: its key has no permit, or was revoked. */
bool hm_permits_restrict(const struct hm_view *view, const struct hm_member *asker,
                         struct hm_role_set *roles, struct hm_member *out);
/* Does this lite host have to wait for `hivemind allow`? Then `out` says so. */
bool hm_state_refuses_lite(const struct hm_state *state, const struct hm_lite *lite,
                           struct hm_outcome *out);
/* Would this admission be refused at that log time? Then `out` says why, and the request need not
 * go into the log. */
bool hm_state_refuses_admit(const struct hm_state *state, const struct hm_request_admit *request,
                            uint64_t time_ms, struct hm_outcome *out);
