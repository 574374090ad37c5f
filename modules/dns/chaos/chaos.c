/* Filter `chaos`: answers queries of class CH for the version and name of the server, such as `dig
 * CH TXT version.bind` (RFC 4892). */
#include <hivemind/base.h>
#include <hivemind/dns.h>

#include <arpa/nameser.h>

static const struct hm_conf_key keys[] = {
    {"version", HM_CONF_TEXT, .min = 1, .max = 255, .fallback = "hivemind",
     .help = "the text returned for version.bind and version.server"},
    {"name", HM_CONF_TEXT, .min = 1, .max = 255, .absent = "the node's name",
     .help = "the text returned for hostname.bind and id.server"},
};
const struct hm_conf_schema hm_dns_chaos_schema = {
    keys, HM_COUNT(keys), "Answers CH TXT queries for the server's name and version."};

/* A TXT record of one string. */
struct text {
    uint8_t size;
    uint8_t data[255];
};

struct chaos {
    struct text version;
    struct text name;
};

static void set_text(struct text *text, const char *value)
{
    text->size = (uint8_t)strlen(value);
    memcpy(text->data, value, text->size);
}

static void init_chaos(void *state, const struct hm_conf_node *settings,
                       const struct hm_dns_filter_environment *environment, struct hm_conf_errors *)
{
    struct chaos *chaos = state;
    const char *name = hm_conf_text(settings, "name");
    set_text(&chaos->version, hm_conf_text(settings, "version"));
    set_text(&chaos->name, name ? name : environment->node->text);
}

/* The 0 at the end of a string literal is the root label. */
#define NAME_EQUALS(name, wire) \
    hm_bytes_equal(name, (struct hm_bytes){(const uint8_t *)(wire), sizeof(wire)})

static enum hm_dns_filter_action answer_chaos(void *state, struct hm_dns_exchange *exchange)
{
    const struct chaos *chaos = state;
    const struct text *text = NULL;
    if (exchange->rr_class != ns_c_chaos || exchange->type != ns_t_txt) {
        return HM_DNS_CONTINUE;
    }
    struct hm_bytes name = exchange->name;
    if (NAME_EQUALS(name, "\7version\4bind") || NAME_EQUALS(name, "\7version\6server")) {
        text = &chaos->version;
    } else if (NAME_EQUALS(name, "\10hostname\4bind") || NAME_EQUALS(name, "\2id\6server")) {
        text = &chaos->name;
    } else {
        return HM_DNS_CONTINUE;
    }
    exchange->rcode = ns_r_noerror;
    exchange->record = (struct hm_bytes){&text->size, (size_t)text->size + 1};
    return HM_DNS_REPLY;
}

const struct hm_dns_filter hm_dns_chaos_filter = {
    .abi = HM_DNS_FILTER_ABI,
    .name = "chaos",
    .schema = &hm_dns_chaos_schema,
    .state_size = sizeof(struct chaos),
    .init = init_chaos,
    .query = answer_chaos,
};
