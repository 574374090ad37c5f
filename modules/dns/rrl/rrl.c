/* Filter `rrl`: response rate limiting, which mitigates amplification attacks with spoofed
 * source addresses. Counts responses per client network, response kind and second. Above the
 * limit, some responses are truncated, so that a legitimate client retries over TCP, and the
 * rest are dropped. A truncated response is no larger than the query, so it provides no
 * amplification. */
#include <hivemind/base.h>
#include <hivemind/dns.h>
#include <hivemind/keyed_hash.h>
#include <hivemind/prefix_set.h>

#include <arpa/nameser.h>

static const struct hm_conf_key keys[] = {
    {"responses_per_second", HM_CONF_INTEGER, .min = 1, .max = 1000000, .required = true,
     .help = "limit for each client network, counted separately for answers, NODATA, NXDOMAIN and "
             "errors"},
    {"slip", HM_CONF_INTEGER, .min = 0, .max = 10, .fallback = "2",
     .help = "above the limit, send every Nth response truncated so that the client retries over "
             "TCP; 0 drops all"},
    {"exempt", HM_CONF_PREFIX, HM_CONF_LIST,
     .help = "networks that are not limited, such as your resolvers"},
    {"ipv4_bits", HM_CONF_INTEGER, .min = 8, .max = 32, .fallback = "24",
     .help = "prefix length that groups IPv4 clients into a network"},
    {"ipv6_bits", HM_CONF_INTEGER, .min = 16, .max = 64, .fallback = "56",
     .help = "prefix length that groups IPv6 clients into a network"},
};
const struct hm_conf_schema hm_dns_rrl_schema = {
    keys, HM_COUNT(keys),
    "Response rate limiting, which mitigates amplification attacks with spoofed addresses. TCP "
    "clients and clients with a valid cookie (see `cookies`) are not limited."};

#define ROWS 2u
#define ROW  32768u

struct rrl {
    struct hm_prefix_set exempt;
    uint32_t rate_limit;
    uint32_t slip;
    unsigned ipv4_bits;
    unsigned ipv6_bits;
    uint64_t key[2];
    /* A count-min sketch keyed by network and response kind. Each cell has the second in its
     * upper half and the count in its lower half. The rows use different hashes and the lowest
     * count applies, because a network rarely collides with a flood in both rows. */
    uint64_t *cells;
};

static void init_rrl(void *state, const struct hm_conf_node *settings,
                     const struct hm_dns_filter_environment *environment, struct hm_conf_errors *)
{
    struct rrl *rrl = state;
    hm_prefix_set_init(&rrl->exempt, hm_conf_get(settings, "exempt"));
    rrl->rate_limit = (uint32_t)hm_conf_integer(settings, "responses_per_second");
    rrl->slip = (uint32_t)hm_conf_integer(settings, "slip");
    rrl->ipv4_bits = (unsigned)hm_conf_integer(settings, "ipv4_bits");
    rrl->ipv6_bits = (unsigned)hm_conf_integer(settings, "ipv6_bits");
    memcpy(rrl->key, environment->secret, sizeof rrl->key);
    rrl->cells = hm_alloc((size_t)ROWS * ROW, sizeof *rrl->cells);
}

static void fini_rrl(void *state)
{
    struct rrl *rrl = state;
    hm_prefix_set_fini(&rrl->exempt);
    hm_free(rrl->cells);
}

static uint64_t network_of(const struct rrl *rrl, const struct hm_addr *addr)
{
    unsigned bits = addr->family == 4 ? rrl->ipv4_bits : rrl->ipv6_bits;
    uint64_t network = 0;
    for (unsigned i = 0; i < sizeof network; i++) {
        network = network << 8 | addr->ip[i];
    }
    return network & UINT64_MAX << (64 - bits);
}

static uint8_t kind_of(const struct hm_dns_exchange *exchange)
{
    enum { WITH_RECORDS, EMPTY, NO_NAME, FAULT };
    if (exchange->rcode != ns_r_noerror) {
        return exchange->rcode == ns_r_nxdomain ? NO_NAME : FAULT;
    }
    return exchange->records ? WITH_RECORDS : EMPTY;
}

/* Counts a response and returns the new count. Threads that race to start a new second may lose
 * a count. */
static uint32_t count_in(uint64_t *cell, uint32_t second)
{
    if (__atomic_load_n(cell, __ATOMIC_RELAXED) >> 32 != second) {
        __atomic_store_n(cell, (uint64_t)second << 32 | 1, __ATOMIC_RELAXED);
        return 1;
    }
    return (uint32_t)__atomic_add_fetch(cell, 1, __ATOMIC_RELAXED);
}

static enum hm_dns_filter_action limit_rate(void *state, struct hm_dns_exchange *exchange)
{
    const struct rrl *rrl = state;
    if (exchange->verified || exchange->next == HM_DNS_DROP ||
        hm_prefix_set_contains(&rrl->exempt, &exchange->client)) {
        return HM_DNS_CONTINUE;
    }
    struct {
        uint64_t network;
        uint8_t family;
        uint8_t kind;
    } who = {network_of(rrl, &exchange->client), exchange->client.family, kind_of(exchange)};
    uint64_t hash = hm_siphash(
        rrl->key, (struct hm_bytes){(const uint8_t *)&who, offsetof(__typeof__(who), kind) + 1});
    uint32_t second = (uint32_t)(exchange->time_ms / 1000);
    uint32_t one = count_in(&rrl->cells[hash % ROW], second);
    uint32_t other = count_in(&rrl->cells[ROW + (hash >> 32) % ROW], second);
    uint32_t count = one < other ? one : other;
    if (count <= rrl->rate_limit) {
        return HM_DNS_CONTINUE;
    }
    return rrl->slip && count % rrl->slip == 0 ? HM_DNS_TRUNCATE : HM_DNS_DROP;
}

const struct hm_dns_filter hm_dns_rrl_filter = {
    .abi = HM_DNS_FILTER_ABI,
    .name = "rrl",
    .schema = &hm_dns_rrl_schema,
    .state_size = sizeof(struct rrl),
    .init = init_rrl,
    .fini = fini_rrl,
    .answer = limit_rate,
};
