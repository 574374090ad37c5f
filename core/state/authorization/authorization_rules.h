/* The changes of authorization records that the rules of admission and revocation share. Each
 * function emits events. */
#pragma once

#include "core/state/authorization/authorization.h"

/* Writes a record of scope permits, unless it is unchanged. */
void hm_authorization_put(struct hm_state *state, struct hm_authorization_record_path path,
                          const struct hm_authorization *authorization, struct hm_outcome *out);
/* Writes the record of a machine, and the entries by which its keys are found. */
void hm_authorization_put_machine(struct hm_state *state, struct hm_authorization machine,
                                  struct hm_outcome *out);

/* The outcome for a key that loses its authorization. */
enum hm_key_removal {
    HM_KEY_FORGOTTEN, /* a token can admit the key again */
    HM_KEY_DENIED,    /* the key stays on the deny list */
};
/* Removes an authorized key and its member. Removing a machine's daemon key also removes the
 * machine's record and its nginx key. Does nothing if the key is not authorized. */
void hm_authorization_remove_key(struct hm_state *state, struct hm_id key, enum hm_key_removal fate,
                                 struct hm_outcome *out);
/* Deletes the oldest revocation among the records WORD/.. if there are more than `max_count`
 * records. The revocation of a former control node's key is never deleted. */
void hm_authorization_trim(struct hm_state *state, const char *word, size_t max_count,
                           struct hm_outcome *out);
/* Emits the event "NAME WHAT", which makes all members fetch the list of trusted nodes again. */
void hm_authorization_notify_members(struct hm_state *state, const struct hm_name *name,
                                     const char *what, struct hm_outcome *out);

/* Returns true if any lite client may register under an unused name. */
bool hm_authorization_allows_all_lites(const struct hm_view *view);
/* Returns true if a lite client is registered or authorized under this name. */
bool hm_authorization_knows_lite(const struct hm_view *view, const struct hm_name *name);
/* Removes the lite client with this name, and its authorization. */
void hm_authorization_revoke_lite(struct hm_state *state, const struct hm_name *name,
                                  struct hm_outcome *out);
