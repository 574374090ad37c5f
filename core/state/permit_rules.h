/* What the rules of permits share with those of revocations. Records are written as events. */
#pragma once

#include "core/state/permits.h"

#define HM_PERMITS_NAMED_MAX 8u /* nodes, zones or sites that the answer to a command names */

/* The roles whose machines know secrets, as bits. HM_HAD_STATE: any that may pass records on. */
enum {
    HM_HAD_DNS = 1,
    HM_HAD_NGINX = 2,
    HM_HAD_DC = 4,
    HM_HAD_HTTP = 8,
    HM_HAD_STATE = 16,
    HM_HAD_CONTROL = 32
};

/* Writes the record WORD/ID, or with an `id` of NULL the record WORD, unless it is so already. */
void hm_permits_put(struct hm_state *state, const char *word, const struct hm_id *id,
                    const struct hm_permit *permit, struct hm_outcome *out);
/* Has all members fetch the list of trusted nodes again, by the event "NAME WHAT". */
void hm_permits_tell_all(struct hm_state *state, const struct hm_name *name, const char *what,
                         struct hm_outcome *out);
/* The answers to commands are sentences, which become the data of the outcome. Returns that buffer,
 * emptied. */
struct hm_buf *hm_permits_begin_text(struct hm_state *state);
/* Roles that were given up count, too: or an intruder would give his up before he is revoked. A
 * control node can allow itself a role, and gets the secret of that from the other nodes. */
uint8_t hm_permits_roles_had(const struct hm_permit *permit);
/* May a lite host without a permit take a free name? */
bool hm_permits_takes_any_lite(const struct hm_state *state);
/* Appends a line if roles dns or nginx still have a secret of the open cluster: no permit says
 * whether `who` knows it. */
void hm_permits_tell_open_secrets(const struct hm_state *state, const char *who,
                                  struct hm_buf *text);
/* Has a lite host this name, or a permit for it? */
bool hm_permits_knows_lite(const struct hm_state *state, const struct hm_name *name);
/* Removes a lite host and the permit for its name. False: there is neither. */
bool hm_permits_revoke_lite(struct hm_state *state, const struct hm_name *name,
                            struct hm_outcome *out);
/* The name of the node in a machine's nginx. */
struct hm_name hm_permits_nginx_of(const struct hm_name *machine);
/* Revokes the join tokens that this key has made, and returns their number. */
size_t hm_permits_end_tokens(struct hm_state *state, struct hm_id maker, struct hm_outcome *out);
/* The permit of an nginx was revoked: its machine may let no other one in, as `text` says. Reads
 * all permits. */
void hm_permits_end_nginx(struct hm_state *state, const struct hm_permit *revoked,
                          struct hm_buf *text, struct hm_outcome *out);
