#pragma once

#include "modules/roles/http/server/router.h"

#define ROUTE(name) extern const struct hm_http_route hm_http_##name;
#include "modules/roles/http/routes/route_table.def"
#undef ROUTE

/* ---- operations.c: generic handlers that send the route's `question` ---- */

/* Responds with the node's reply as JSON. */
void hm_http_respond_answer(struct hm_http_call *call, const struct hm_message *reply);
