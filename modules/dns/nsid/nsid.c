/* Filter `nsid`: adds the name of the server to the answers, for clients that ask for it (RFC
 * 5001). */
#include <hivemind/base.h>
#include <hivemind/dns.h>

static const struct hm_conf_key keys[] = {
    {"name", HM_CONF_TEXT, .min = 1, .max = HM_NAME_MAX, .absent = "the node's name",
     .help = "the server identifier returned to clients"},
};
const struct hm_conf_schema hm_dns_nsid_schema = {
    keys, HM_COUNT(keys),
    "Adds the server's name to the response if the client requests it, for example with `dig "
    "+nsid`."};

#define OPTION 3

static void init_nsid(void *state, const struct hm_conf_node *settings,
                      const struct hm_dns_filter_environment *environment, struct hm_conf_errors *)
{
    struct hm_name *name = state;
    const char *text = hm_conf_text(settings, "name");
    *name = text ? hm_name_of(text) : *environment->node;
}

static enum hm_dns_filter_action add_nsid(void *state, struct hm_dns_exchange *exchange)
{
    const struct hm_name *name = state;
    struct hm_bytes requested;
    if (hm_dns_option(exchange, OPTION, &requested)) {
        (void)hm_dns_reply_option(exchange, OPTION, hm_name_bytes(name));
    }
    return HM_DNS_CONTINUE;
}

const struct hm_dns_filter hm_dns_nsid_filter = {
    .abi = HM_DNS_FILTER_ABI,
    .name = "nsid",
    .schema = &hm_dns_nsid_schema,
    .state_size = sizeof(struct hm_name),
    .init = init_nsid,
    .query = add_nsid,
};
