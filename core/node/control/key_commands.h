/* The leader's part in the keys of nodes: joiners that wait for `hivemind allow`, that command,
 * `revoke`, `control secure`, and the letters for other control nodes. */
#pragma once

#include "core/node/shared/node_struct.h"

/* The values of `what` in a message key_command are in core/wire/limits.h. */
void hm_key_commands_on_command(struct hm_node *node, const struct hm_request *request);
void hm_key_commands_on_probe(struct hm_node *node, const struct hm_peer *from,
                              const struct hm_message *message);
/* Notes that a lite host waits for `hivemind allow`. */
void hm_key_commands_note_lite(struct hm_node *node, const struct hm_lite *lite);
/* Judges a join that the leader of a secure cluster has from the joiner itself, and notes what the
 * joiner waits for. HM_OK: its key has a permit, or one was proposed for its letter. HM_REMOVED: it
 * has none, and `why` gets what is wrong with a letter. HM_CONFLICT: the key is revoked, and `why`
 * gets the name in its permit. */
enum hm_status hm_key_commands_admit(struct hm_node *node, const struct hm_member *joiner,
                                     struct hm_buf *why);
