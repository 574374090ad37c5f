/* The part of Consul's HTTP API that common tools use (docs/reference/consul-api.md), enabled by
 * `http: {consul: yes}`. */
#pragma once

#include "core/wire/check_tag.h"
#include "modules/http/router.h"

#define HM_HTTP_CONSUL_ID_MAX 255u

/* The parameter `dc`. A request that is meant for another data centre is refused. */
extern const char *const hm_http_consul_datacenters[];
/* clang-format off */
#define HM_HTTP_CONSUL_DC {"dc", HM_CONF_CHOICE, .choices = hm_http_consul_datacenters, .help = "data center; only the local data center is supported"}
/* clang-format on */

/* Tables of routes; each ends with a route without a method. */
extern const struct hm_http_route hm_http_consul_reads[];
extern const struct hm_http_route hm_http_consul_agent[];
extern const struct hm_http_route hm_http_consul_checks[]; /* also agent routes */
extern const struct hm_http_route hm_http_consul_keys[];

/* Returns a parameter as text, or NULL if it is absent or the route does not define it. */
const char *hm_http_consul_argument(const struct hm_http_call *call, const char *name);
/* Returns true if a flag is present and neither "false" nor "0", as in Consul. */
bool hm_http_consul_is_given(const struct hm_http_call *call, const char *name);
/* Formats an id in groups, as a UUID, like Consul. */
const char *hm_http_consul_uuid(const struct hm_id *id, char out[HM_ID_TEXT_BYTES + 4]);

/* Prefixes of tags that store fields of Consul's services which hivemind does not have: "id=web-1",
 * "meta.KEY=VALUE". A long id is split into several tags. */
#define HM_HTTP_CONSUL_ID   "id="
#define HM_HTTP_CONSUL_META "meta."

/* A service of a host, in Consul's terms. */
struct hm_http_consul_service {
    const struct hm_instance_view *instance; /* at the host's first address */
    char id[HM_HTTP_CONSUL_ID_MAX + 1];      /* the name, with the port if there are several */
};

/* Iterates over the services in a reply that has all instances of each host; starts as {.reply =
 * ..}. */
struct hm_http_consul_walk {
    const struct hm_instances_reply *reply;
    size_t next;
};
bool hm_http_consul_next(struct hm_http_consul_walk *walk, struct hm_http_consul_service *out);
/* Extracts the Consul ID from tags into `out` (HM_HTTP_CONSUL_ID_MAX + 1 bytes). Returns false
 * if the tags have no ID. */
bool hm_http_consul_tagged_id(const struct hm_label *tags, uint32_t count, char *out);

/* {"ID": .., "Service": .., "Tags": ..} */
json_t *hm_http_consul_service_json(const struct hm_http_consul_service *service);
/* Returns the tags, except those that encode other fields. */
json_t *hm_http_consul_tags_json(const struct hm_instance_view *instance);

/* ---- checks ---- */

/* Default ID of a check: this prefix and the ID of the service. */
#define HM_HTTP_CHECK_PREFIX "service:"
#define HM_HTTP_CHECK_ID_MAX (HM_HTTP_CONSUL_ID_MAX + sizeof HM_HTTP_CHECK_PREFIX)

/* Adds the checks of a service to a list, or by their IDs to an object. */
void hm_http_consul_add_checks(const struct hm_http_call *call,
                               const struct hm_http_consul_service *service, json_t *list);
