/* Announces, drains, undrains or withdraws instances of this host, and reports the losses. */
#pragma once

#include "modules/roles/http/server/request_context.h"

/* Starts an authorized change for a route with the parameter `wait`, and, except for an undrain,
 * with the parameter `force`. `request` is an announce or change_instance message, whose lists must
 * stay valid until the call ends. Sets `call->own`. */
void hm_http_change_start(struct hm_http_call *call, const struct hm_message *request);
/* Takes each further reply of the call, and finally responds. */
void hm_http_change_continue(struct hm_http_call *call, const struct hm_message *reply);
