/* Shared by announce, withdraw and drain: sends a change, and prints which nodes serve it. */
#pragma once

#include "modules/commands/services/change_effect.h"

/* Sends an announce or change_instance request. Returns EXIT_OK if the node has responded: `reply`
 * is then a change report or an answer with an error, and is valid until the next request.
 * Otherwise prints the error, and returns the exit code. */
int hm_change_send(struct hm_invocation *invocation, const struct hm_message *request,
                   struct hm_message *reply);
/* Prints a report as JSON, with the losses of its effect. */
void hm_change_print_json(const struct hm_message *reply, const struct hm_change_effect *effect);
/* Prints the reply and its measured effect, and returns the exit code. `subject` is what changes,
 * and `what` describes the change, or is empty for an announcement. */
int hm_change_print(struct hm_invocation *invocation, const struct hm_message *request,
                    const struct hm_message *reply, const struct hm_change_effect *effect,
                    const char *subject, const char *what);
/* Calls hm_change_send, hm_change_effect_measure and hm_change_print. */
int hm_change_request(struct hm_invocation *invocation, const struct hm_message *request,
                      struct hm_change_effect *effect, const char *subject, const char *what);

/* Warns if a service's port has no listener, and refuses a connection. This is not an error,
 * because services are often announced before they start. */
void hm_warn_closed_port(const struct hm_name *service, const struct hm_addr *addr);
