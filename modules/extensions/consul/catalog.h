/* The part of Consul's HTTP API that common tools use (README.md), enabled by
 * `http: {consul: yes}`. */
#pragma once

#include "core/service/tags/check_tag.h"
#include "modules/roles/http/server/instance_ids.h"
#include "modules/roles/http/server/router.h"

/* The parameter `dc`. A request that is range for another data centre is refused. */
extern const char *const hm_consul_datacenters[];
/* clang-format off */
#define HM_CONSUL_DC {"dc", HM_CONF_CHOICE, .choices = hm_consul_datacenters, .help = "data center; only the local data center is supported"}
/* clang-format on */

/* Tables of routes; each ends with a route without a method. */
extern const struct hm_http_route hm_consul_reads[];
extern const struct hm_http_route hm_consul_agent[];
extern const struct hm_http_route hm_consul_checks[]; /* the agent's routes for checks */
extern const struct hm_http_route hm_consul_keys[];

/* Returns a parameter as text, or NULL if it is absent or the route does not define it. */
const char *hm_consul_argument(const struct hm_http_call *call, const char *name);
/* Returns true if a flag is present and neither "false" nor "0", as in Consul. */
bool hm_consul_has_parameter(const struct hm_http_call *call, const char *name);
/* Formats an id in groups, as a UUID, like Consul. */
const char *hm_consul_uuid(const struct hm_id *id, char out[HM_ID_TEXT_BYTES + 4]);

/* The prefix of the tags that store a service's metadata: "meta.KEY=VALUE". */
#define HM_CONSUL_META "meta."

/* {"ID": .., "Service": .., "Tags": ..} */
json_t *hm_consul_service_json(const struct hm_http_instance *service);
/* Returns the tags, except those that encode other fields. */
json_t *hm_consul_tags_json(const struct hm_instance_view *instance);

/* ---- checks ---- */

/* Default ID of a check: this prefix and the ID of the service. */
#define HM_CONSUL_CHECK_PREFIX "service:"
#define HM_CONSUL_CHECK_ID_MAX (HM_HTTP_ID_MAX + sizeof HM_CONSUL_CHECK_PREFIX)

/* Adds the checks of a service to a list, or by their IDs to an object. */
void hm_consul_add_checks(const struct hm_http_call *call, const struct hm_http_instance *service,
                          json_t *list);
