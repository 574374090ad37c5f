/* Example DNS filter plugin: blocks a list of names, or resolves them to the address of a block
 * page.
 *
 *    cc -shared -fPIC $(pkg-config --cflags hivemind) dns_blocklist.c \
 *        -o /opt/hm/blocklist.so
 *
 *    modules: [/opt/hm]
 *    dns:
 *      filters:
 *        - blocklist: {names: [ads.example, tracker.example], address: 10.0.0.9} */
#include <hivemind/dns.h>

#include <arpa/nameser.h>
#include <stdlib.h>

static const struct hm_conf_key keys[] = {
    {.name = "names",
     .type = HM_CONF_DOMAIN,
     .shape = HM_CONF_LIST,
     .required = true,
     .help = "domain names to block, including their subdomains"},
    {.name = "address",
     .type = HM_CONF_IP,
     .absent = "blocked names return NXDOMAIN",
     .help = "IPv4 address to return for blocked names"},
};
static const struct hm_conf_schema schema = {keys, sizeof keys / sizeof *keys, "Blocks names."};

struct blocked {
    size_t size;
    uint8_t wire[HM_DNS_WIRE_NAME_MAX];
};

struct blocklist {
    struct blocked *names;
    size_t count;
    struct hm_addr address;
};

static void read_settings(void *state, const struct hm_conf_node *settings,
                          const struct hm_dns_filter_environment *environment,
                          struct hm_conf_errors *errors)
{
    struct blocklist *list = state;
    const struct hm_conf_node *names = hm_conf_get(settings, "names");
    (void)environment;
    list->address = hm_conf_address(settings, "address", 0);
    if (list->address.family == 6) {
        hm_conf_error(errors, &hm_conf_get(settings, "address")->origin,
                      "address must be an IPv4 address");
    }
    list->names = calloc(names->count, sizeof *list->names);
    for (const struct hm_conf_node *at = names->first; at && list->names; at = at->next) {
        struct blocked *blocked = &list->names[list->count++];
        blocked->size = hm_dns_wire_name(at->text, blocked->wire);
    }
}

static void free_names(void *state)
{
    free(((struct blocklist *)state)->names);
}

static enum hm_dns_filter_action block_name(void *state, struct hm_dns_exchange *exchange)
{
    const struct blocklist *list = state;
    for (size_t i = 0; i < list->count; i++) {
        struct hm_bytes name = {list->names[i].wire, list->names[i].size};
        if (hm_dns_is_within(exchange->name, name)) {
            exchange->rcode = list->address.family ? ns_r_noerror : ns_r_nxdomain;
            if (list->address.family && exchange->type == ns_t_a) {
                exchange->record = (struct hm_bytes){list->address.ip, 4};
                exchange->record_ttl = 60;
            }
            return HM_DNS_REPLY;
        }
    }
    return HM_DNS_CONTINUE;
}

const struct hm_dns_filter hm_dns_filter = {
    .abi = HM_DNS_FILTER_ABI,
    .name = "blocklist",
    .schema = &schema,
    .state_size = sizeof(struct blocklist),
    .init = read_settings,
    .fini = free_names,
    .query = block_name,
};
