/* Example DNS backend: answers queries for one name with the address of the client. See
 * docs/develop/dns-backends.md. */
#include <hivemind/dns.h>

#include <arpa/nameser.h>

static const struct hm_conf_key keys[] = {
    {.name = "name", .type = HM_CONF_DOMAIN, .required = true, .help = "the name to answer"},
};
static const struct hm_conf_schema schema = {keys, 1, "Returns the address of the client."};

struct whoami {
    uint8_t name[HM_DNS_WIRE_NAME_MAX];
    size_t name_size;
};

static void read_settings(void *state, const struct hm_conf_node *settings,
                          const struct hm_dns_filter_environment *environment,
                          struct hm_conf_errors *errors)
{
    struct whoami *whoami = state;
    (void)environment, (void)errors;
    whoami->name_size = hm_dns_wire_name(hm_conf_text(settings, "name"), whoami->name);
}

static enum hm_dns_lookup_result look_up(void *state, struct hm_dns_lookup *lookup)
{
    const struct whoami *whoami = state;
    const struct hm_addr *client = &lookup->exchange->client;
    if (!hm_bytes_equal(lookup->name, (struct hm_bytes){whoami->name, whoami->name_size})) {
        return HM_DNS_LOOKUP_PASS;
    }
    struct hm_dns_backend_record record = {
        .type = client->family == 4 ? ns_t_a : ns_t_aaaa,
        .ttl_s = 0,
        .data = {client->ip, client->family == 4 ? 4 : 16},
    };
    if (lookup->type == record.type) {
        hm_dns_add_record(lookup, HM_DNS_SECTION_ANSWER, &record);
    }
    return HM_DNS_LOOKUP_ANSWER; /* without a record, the answer is NODATA */
}

const struct hm_dns_filter hm_dns_filter = {
    .abi = HM_DNS_FILTER_ABI,
    .name = "whoami",
    .schema = &schema,
    .state_size = sizeof(struct whoami),
    .init = read_settings,
    .lookup = look_up,
};
