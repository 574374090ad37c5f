/* Filter `acl`: answers only clients with permitted addresses. */
#include <hivemind/base.h>
#include <hivemind/dns.h>
#include <hivemind/prefix_set.h>

#include <arpa/nameser.h>

static const char *const actions[] = {"refuse", "drop", NULL};

static const struct hm_conf_key keys[] = {
    {"allow", HM_CONF_PREFIX, HM_CONF_LIST, .absent = "all clients that are not in `deny`",
     .help = "networks that may send queries"},
    {"deny", HM_CONF_PREFIX, HM_CONF_LIST,
     .help = "networks that may not send queries; takes precedence over `allow`"},
    {"zones", HM_CONF_TEXT, HM_CONF_LIST, .absent = "all names",
     .help = "apply the ACL only to these domains and their subdomains"},
    {"action", HM_CONF_CHOICE, .choices = actions, .fallback = "refuse",
     .help = "how to handle denied queries: respond with REFUSED, or drop them"},
};
const struct hm_conf_schema hm_dns_acl_schema = {
    keys, HM_COUNT(keys),
    "Allows or denies queries by client address. Does not restrict zone transfers that a zone's "
    "`transfer` setting permits."};

/* A name in wire form and lower case. */
struct zone {
    size_t size;
    uint8_t wire[HM_DNS_WIRE_NAME_MAX];
};

struct acl {
    struct hm_prefix_set allow;
    struct hm_prefix_set deny;
    struct zone *zones;
    size_t zone_count;
    enum hm_dns_filter_action default_action;
};

static void init_acl(void *state, const struct hm_conf_node *settings,
                     const struct hm_dns_filter_environment *, struct hm_conf_errors *errors)
{
    struct acl *acl = state;
    const struct hm_conf_node *zones = hm_conf_get(settings, "zones");
    bool drops = strcmp(hm_conf_text(settings, "action"), "drop") == 0;
    hm_prefix_set_init(&acl->allow, hm_conf_get(settings, "allow"));
    hm_prefix_set_init(&acl->deny, hm_conf_get(settings, "deny"));
    acl->default_action = drops ? HM_DNS_DROP : HM_DNS_REPLY;
    acl->zones = hm_alloc(zones->count + 1, sizeof *acl->zones);
    for (const struct hm_conf_node *at = zones->first; at; at = at->next) {
        struct zone *zone = &acl->zones[acl->zone_count++];
        zone->size = hm_dns_wire_name(at->text, zone->wire);
        if (zone->size < 2) {
            hm_conf_error(errors, &at->origin,
                          "zones: '%s' is not a valid domain name, such as corp.internal",
                          at->text);
        }
    }
    if (acl->allow.count + acl->deny.count == 0) {
        hm_conf_error(errors, &settings->origin,
                      "acl is empty: set allow or deny, such as allow: [10.0.0.0/8]");
    }
}

static void fini_acl(void *state)
{
    struct acl *acl = state;
    hm_prefix_set_fini(&acl->allow);
    hm_prefix_set_fini(&acl->deny);
    hm_free(acl->zones);
}

static bool matches_acl_name(const struct acl *acl, struct hm_bytes name)
{
    return acl->zone_count == 0 ||
           HM_FIND(acl->zones, acl->zone_count, zone,
                   hm_dns_is_within(name, (struct hm_bytes){zone->wire, zone->size}));
}

static enum hm_dns_filter_action check_client(void *state, struct hm_dns_exchange *exchange)
{
    const struct acl *acl = state;
    bool allowed =
        (acl->allow.count == 0 || hm_prefix_set_contains(&acl->allow, &exchange->client)) &&
        !hm_prefix_set_contains(&acl->deny, &exchange->client);
    if (allowed || exchange->secondary || !matches_acl_name(acl, exchange->name)) {
        return HM_DNS_CONTINUE;
    }
    exchange->rcode = ns_r_refused;
    return acl->default_action;
}

const struct hm_dns_filter hm_dns_acl_filter = {
    .abi = HM_DNS_FILTER_ABI,
    .name = "acl",
    .schema = &hm_dns_acl_schema,
    .state_size = sizeof(struct acl),
    .init = init_acl,
    .fini = fini_acl,
    .query = check_client,
    .is_acl = true,
};
