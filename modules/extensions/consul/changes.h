/* Applies Consul agent requests to this host's services. Each request becomes a sequence of
 * steps, which are messages to the node. */
#pragma once

#include "modules/extensions/consul/registration.h"

/* Drives a change: first queries this host's services, and later consumes the replies to the
 * steps. Returns true when `reply` contains the services; the handler then adds its steps. */
bool hm_consul_query_local_services(struct hm_http_call *call, const struct hm_message *reply);

void hm_consul_add_step(struct hm_http_call *call, struct hm_message step);
/* Returns a step that changes an instance on this host. An instance without a service means all. */
struct hm_message hm_consul_step(const struct hm_instance_view *instance,
                                 enum hm_instance_change what);
/* Adds a step that reports the result of a TTL check. */
void hm_consul_report_check(struct hm_http_call *call, const struct hm_instance_view *instance,
                            const struct hm_check_tag *tag, bool passes, const char *why);
void hm_consul_register(struct hm_http_call *call, const struct hm_consul_registration *read);
/* Runs the steps, then waits until the change is visible on this node. */
void hm_consul_change(struct hm_http_call *call);

/* Helpers for the route tables. */
/* clang-format off */
#define HM_CONSUL_IGNORED(word) {word, HM_CONF_TEXT, .help = "accepted and ignored"}
#define HM_CONSUL_ID_KEY {"id", HM_CONF_TEXT, .min = 1, .max = HM_CONSUL_CHECK_ID_MAX, .help = "ID"}
/* clang-format on */
#define HM_CONSUL_CHANGE(verb, what, keys, handler, summary) \
    {.method = verb,                                         \
     .path = "/v1/agent/" what,                              \
     .right = HM_HTTP_ANNOUNCE,                              \
     .raw = true,                                            \
     .help = summary,                                        \
     .parameters = {keys, HM_COUNT(keys), "Which."},         \
     .handle = handler,                                      \
     .example = "-X " verb " $URL/v1/agent/" what,           \
     .answer = ""}
/* Clients written for Consul before 1.0 send changes with GET. */
#define HM_CONSUL_CHANGES(what, keys, handler, summary)    \
    HM_CONSUL_CHANGE("PUT", what, keys, handler, summary), \
        HM_CONSUL_CHANGE("GET", what, keys, handler, summary)
/* Lets a committed registration succeed although the cluster objects to a virtual host of its
 * service. The caller of the API has not requested the virtual host, and cannot change it. */
void hm_consul_ignore_refused_sites(struct hm_http_call *call);
