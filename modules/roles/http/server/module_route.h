/* A route that a module defines (hivemind/http.h): converts an HTTP request to a message for the
 * module's role, and the role's reply to the response. */
#pragma once

#include "modules/roles/http/server/router.h"

struct hm_http_module_route {
    struct hm_http_route route; /* first, so that a pointer to it can be cast */
    struct hm_name role;
    const struct hm_http_path *path; /* in the module, which is never unloaded */
};

/* Returns the route for a path of the module `role`. The caller frees the route with hm_free. */
const struct hm_http_route *hm_http_module_route_new(const char *role,
                                                     const struct hm_http_path *path);
/* The handler of all such routes. */
void hm_http_module_route_serve(struct hm_http_call *call, const struct hm_message *reply);

/* Returns the route of a call that hm_http_module_route_serve handles. */
static inline const struct hm_http_module_route *
hm_http_module_route_of(const struct hm_http_call *call)
{
    return (const struct hm_http_module_route *)call->route;
}

/* Returns the request as the module's callbacks see it. The result points into `call`. */
static inline struct hm_http_input hm_http_module_input_of(const struct hm_http_call *call)
{
    const struct hm_http_path *path = hm_http_module_route_of(call)->path;
    return (struct hm_http_input){.path = path,
                                  .parameters = call->values,
                                  .body = path->has_raw_body ? hm_buf_view(&call->request->body)
                                                             : (struct hm_bytes){0}};
}

static inline void hm_http_message_fini(struct hm_http_message *message)
{
    hm_buf_fini(&message->body);
    hm_buf_fini(&message->subjects);
}
