/* Filter `near`: answers with the addresses of the data center nearest to the client. The dc
 * role publishes them under a separate name: _sto.shop.example for shop.example in data center
 * sto. */
#include "modules/dns/near/near.h"
#include "core/base/memory.h"
#include "dns_processor/plugins.h"

#include <hivemind/prefix_set.h>

static const struct hm_conf_key keys[] = {
    {"clients", HM_CONF_PREFIX, HM_CONF_LISTS, .names = HM_CONF_LABEL, .required = true,
     .help = "the client networks near each data center, such as {sto: [10.9.0.0/16]}"}};
const struct hm_conf_schema hm_dns_near_schema = {
    keys, 1,
    "Answers queries for global names with the addresses of the client's nearest data center, as "
    "long as that data center offers any."};

struct site {
    uint8_t label[1 + HM_DNS_WIRE_NAME_MAX]; /* length-prefixed label, such as "_sto" */
    struct hm_prefix_set clients;
};

struct near {
    struct site *sites;
    size_t count;
};

static void init_near(void *state, const struct hm_conf_node *settings,
                      const struct hm_dns_filter_environment *, struct hm_conf_errors *)
{
    struct near *near = state;
    const struct hm_conf_node *clients = hm_conf_get(settings, "clients");
    near->sites = hm_alloc(clients->count + 1, sizeof *near->sites);
    for (const struct hm_conf_node *at = clients->first; at; at = at->next) {
        struct site *site = &near->sites[near->count++];
        (void)hm_dns_wire_name(at->name, site->label + 1);
        site->label[0] = (uint8_t)(site->label[1] + 1);
        site->label[1] = '_';
        hm_prefix_set_init(&site->clients, at);
    }
}

static void fini_near(void *state)
{
    const struct near *near = state;
    HM_FREE_ALL(near->sites, near->count, site, hm_prefix_set_fini(&site->clients));
}

static enum hm_dns_filter_action choose_name(void *state, struct hm_dns_exchange *exchange)
{
    const struct near *near = state;
    struct hm_bytes name = exchange->name;
    for (size_t i = 0; i < near->count && name.size; i++) {
        const struct site *site = &near->sites[i];
        size_t size = 1u + site->label[0];
        if (hm_prefix_set_contains(&site->clients, &exchange->client) &&
            size + name.size <= HM_DNS_WIRE_NAME_MAX) {
            memcpy(exchange->rewritten_name, site->label, size);
            memcpy(exchange->rewritten_name + size, name.data, name.size);
            break;
        }
    }
    return HM_DNS_CONTINUE;
}

const char *hm_dns_near_name(const void *state, size_t i)
{
    const struct near *near = state;
    return i < near->count ? (const char *)near->sites[i].label + 2 : NULL;
}

const struct hm_dns_filter hm_dns_near_filter = {
    .abi = HM_DNS_FILTER_ABI,
    .name = "near",
    .schema = &hm_dns_near_schema,
    .state_size = sizeof(struct near),
    .init = init_near,
    .fini = fini_near,
    .query = choose_name,
};
