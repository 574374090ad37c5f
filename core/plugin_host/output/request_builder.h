/* Builds node requests from CLI or HTTP parameters, and extracts the status of replies. Used
 * with modules/lib/output/operations.def. */
#pragma once

#include "core/wire/message.h"

#include <hivemind/conf.h>

/* Stores a parameter in the message field of the same name. `name` also maps to `service`, and
 * `wait` to `timeout_ms`. Strings are not copied. Returns false if no field matches. */
bool hm_request_builder_set(struct hm_message *question, const char *parameter,
                            const struct hm_conf_node *value);

/* Returns the status of a reply, and sets `reason`. Also returns HM_OK for a reply without a
 * reason, a change report, and an event page whose older events were compacted. */
enum hm_status hm_answer_status(const struct hm_message *answer, struct hm_bytes *reason);
