/* The rules that enforce and change name lists (name_lists.h). */
#pragma once

#include "core/state/authorization/name_lists.h"

/* The sender of a host config or of claims. */
struct hm_announcer {
    const struct hm_id *id;
    const struct hm_name *name;
    bool is_lite;
};

/* Returns true, with the refusal in `out`, if the name list of the host forbids a service of the
 * encoded `config` or one of the claims. `config` may be NULL. The status is HM_DENIED for a node.
 * For a lite client it is HM_NAME_TAKEN, because the client reports HM_DENIED as a missing key. */
bool hm_state_refuses_names(const struct hm_state *state, struct hm_announcer host,
                            const struct hm_bytes *config, const struct hm_claim *claims,
                            uint32_t count, struct hm_outcome *out);
/* Returns true, with the refusal in `out`, if `names` is malformed. */
bool hm_state_refuses_name_list(struct hm_bytes names, struct hm_outcome *out);

/* Every host has the cluster key, and so can register as an anonymous lite client. No host may
 * therefore have a list while those clients are admitted without a list. The next two functions
 * keep that invariant, and return true with the refusal in `out`. */

/* Like hm_state_refuses_name_list(), for the list of a machine, a named lite client or a token. */
bool hm_state_refuses_host_list(const struct hm_state *state, struct hm_bytes names,
                                struct hm_outcome *out);
/* Checks a request to admit all lite clients with the list `names`. */
bool hm_state_refuses_all_lites(const struct hm_state *state, struct hm_bytes names,
                                struct hm_outcome *out);

/* If the member has a name list, wraps the outcome's data in a message restricted_outcome, from
 * which the member learns its list. */
void hm_state_attach_name_list(struct hm_state *state, const struct hm_id *member,
                               struct hm_outcome *out);

/* Writes the record at `path`, unless it is unchanged, and enforces nothing. HM_NAMES_ANY deletes
 * the record. `list.names` may point into a record. */
void hm_state_put_name_list(struct hm_state *state, struct hm_authorization_record_path path,
                            struct hm_name_list list, struct hm_outcome *out);
void hm_state_delete_name_list(struct hm_state *state, struct hm_authorization_record_path path,
                               struct hm_outcome *out);
/* Returns the list that a machine with its current roles gets for these patterns. */
struct hm_name_list hm_name_list_for_machine(const struct hm_authorization *machine,
                                             struct hm_bytes names);

/* Replaces the list of a machine, withdraws the committed services that the new list forbids, and
 * notifies the machine. The other services stay in place. Returns the number of withdrawn
 * services. The outcome's reason and data are unchanged, but the memory of the data is reused. */
uint32_t hm_state_restrict_machine(struct hm_state *state, const struct hm_authorization *machine,
                                   struct hm_bytes names, struct hm_outcome *out);
/* The same for the authorized lite client `name`; for the empty name, for all other lite clients.
 * A client with a forbidden name is removed. Returns the number of removed clients. */
uint32_t hm_state_restrict_lites(struct hm_state *state, const struct hm_name *name,
                                 struct hm_bytes names, struct hm_outcome *out);
/* Adapts the list of a machine, if it has one, after its roles may have changed. */
void hm_state_adapt_name_list(struct hm_state *state, const struct hm_authorization *machine,
                              struct hm_outcome *out);
