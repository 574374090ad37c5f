/* Serves the change stream of a module's route (struct hm_http_change_stream). */
#pragma once

#include "modules/roles/http/server/request_context.h"

/* The handler for a request to a module's route that has a `stream`. */
void hm_http_change_stream_serve(struct hm_http_call *call, const struct hm_message *reply);
