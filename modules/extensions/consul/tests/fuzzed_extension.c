/* Builds the fuzzers of role http with the Consul API. */
#include "modules/extensions/consul/consul.h"
#include "modules/roles/http/tests/http_routes.h"

const struct hm_http_extension *const fuzzed_extension = &hm_consul_extension;

void *fuzzed_extension_state(void)
{
    static struct hm_consul consul;
    hm_machine_names_init(&consul.names);
    return &consul;
}
