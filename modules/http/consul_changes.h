/* Changes of this host's services by requests to Consul's agent: each becomes messages to the node,
 * one after the other. */
#pragma once

#include "modules/http/consul_registration.h"

/* Asks for the services of this host at first, and takes the answers to the steps at last. True:
 * `reply` has the services, and the handler adds its steps. */
bool hm_http_consul_has_own(struct hm_http_call *call, const struct hm_message *reply);
/* Finds the service of this host with this ID. An ID that is the name of a service belongs to that
 * service, even if another one has taken it as a tag. */
bool hm_http_consul_find(const struct hm_message *reply, const char *id,
                         struct hm_http_consul_service *out);
/* May the token announce this with the ID that its tags give? If another service has the ID, the
 * requests for that one could go to the new one. False: the request was refused. */
bool hm_http_consul_covers_id(struct hm_http_call *call, const struct hm_message *reply,
                              const struct hm_announce *announce);

void hm_http_consul_add_step(struct hm_http_call *call, struct hm_message step);
/* A step that changes an instance of this host; one without a service means all. */
struct hm_message hm_http_consul_step(const struct hm_instance_view *instance,
                                      enum hm_instance_change what);
/* Adds the step that says how a check is that the node does not make. */
void hm_http_consul_tell_check(struct hm_http_call *call, const struct hm_instance_view *instance,
                               const struct hm_check_tag *tag, bool passes, const char *why);
void hm_http_consul_register(struct hm_http_call *call, const struct hm_http_registration *read);
/* Makes the steps, then waits until this node knows the change, too. `reply`: to the step before;
 * NULL: there was none. */
void hm_http_consul_change(struct hm_http_call *call, const struct hm_message *reply);

/* Keys and rows for tables of such routes. */
/* clang-format off */
#define HM_HTTP_CONSUL_IGNORED(word) {word, HM_CONF_TEXT, .help = "accepted and ignored"}
#define HM_HTTP_CONSUL_ID_KEY {"id", HM_CONF_TEXT, .min = 1, .max = HM_HTTP_CHECK_ID_MAX, .help = "ID"}
/* clang-format on */
#define HM_HTTP_CONSUL_CHANGE(verb, what, keys, does, says)                                \
    {                                                                                      \
        .method = verb, .path = "/v1/agent/" what, .right = HM_HTTP_ANNOUNCE, .raw = true, \
        .help = says, .parameters = {keys, HM_COUNT(keys), "Which."}, .handle = does,      \
        .example = "-X " verb " $URL/v1/agent/" what, .answer = ""                         \
    }
/* Programs for Consul before 1.0 send changes with GET. */
#define HM_HTTP_CONSUL_CHANGES(what, keys, does, says)    \
    HM_HTTP_CONSUL_CHANGE("PUT", what, keys, does, says), \
        HM_HTTP_CONSUL_CHANGE("GET", what, keys, does, says)
