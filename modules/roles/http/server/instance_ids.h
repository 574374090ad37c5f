/* The IDs by which clients address the services of a host. A tag "id=web-1" sets the ID; a long ID
 * is split into several such tags. Any route can set tags, so the rules that protect a service's ID
 * from other tokens belong to this role, and not to the extension that uses the IDs. */
#pragma once

#include "modules/roles/http/server/request_context.h"

#define HM_HTTP_ID_TAG "id="
#define HM_HTTP_ID_MAX 255u

/* A service of a host, with its ID. */
struct hm_http_instance {
    const struct hm_instance_view *instance; /* at the host's first address */
    char id[HM_HTTP_ID_MAX + 1]; /* without a tag: the name, with the port if there are several */
};

/* Iterates over the services in a reply that has all instances of each host. Set only `reply` to
 * start. hm_http_instances_next returns false at the end. */
struct hm_http_instance_walk {
    const struct hm_instances_reply *reply;
    size_t next;
};
bool hm_http_instances_next(struct hm_http_instance_walk *walk, struct hm_http_instance *out);
/* Extracts the ID from tags into `out` (HM_HTTP_ID_MAX + 1 bytes). Returns false if the tags have
 * no ID. */
bool hm_http_tagged_id(const struct hm_label *tags, uint32_t count, char *out);
/* Returns true if the service named `service` takes precedence over `holder` when both use `id`.
 * The order is: the name that equals the ID; a name with which the ID does not begin, because no
 * scoped token can assign such an ID; and then the longer name. */
bool hm_http_wins_id(const char *service, const char *holder, const char *id);
/* Finds the service that wins this ID in an instances_reply for this host. For a change, pass the
 * token's `grant`: the services in its scope then come first, so that a team whose service has lost
 * an ID can still change that service. For a read, pass NULL. */
bool hm_http_instances_find(const struct hm_message *reply, const char *id,
                            const struct hm_http_grant *grant, struct hm_http_instance *out);
/* Checks that the token may use the ID in the announcement's tags. Reusing another service's ID
 * could redirect requests for that service. Returns false after rejecting the request. */
bool hm_http_covers_id(struct hm_http_call *call, const struct hm_message *reply,
                       const struct hm_announce *announce);
