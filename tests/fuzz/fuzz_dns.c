/* Fuzzes DNS queries over UDP and TCP, with and without all filters: the answer must not exceed its
 * limit, and ldns must be able to parse it. */
#include "core/base/assert.h"
#include "core/conf/parser.h"
#include "dns_processor/answers/service_records.h"
#include "dns_processor/answers/signed_images.h"
#include "dns_processor/server/query_handler.h"
#include "dns_processor/wire/tsig_keys.h"
#include "modules/dns/transfer/transfer_messages.h"
#include "tests/conf_parse.h"

#include <ldns/ldns.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct hm_dns_map *map;
static struct hm_dns_filters *filters;
static struct hm_dns_tsig_keys *keys;
static struct hm_dnssec_zones served; /* queries with the DO bit get signatures */

static struct hm_dns_name name_of(const char *text)
{
    struct hm_dns_name name;
    enum hm_status status = hm_dns_name_parse(text, &name);
    HM_ASSERT(status == HM_OK);
    return name;
}

static void put(struct hm_dns_zone *zone, const char *text, struct hm_dns_set *sets, size_t count)
{
    struct hm_dns_name name = name_of(text);
    hm_dnssec_zones_put(&served, zone, &name, sets, count);
    enum hm_status status = hm_dns_map_put(map, zone, &name, sets, count);
    HM_ASSERT(status == HM_OK);
    for (size_t i = 0; i < count; i++) {
        hm_dns_set_fini(&sets[i]);
    }
}

/* Adds `count` instances, one per host, with IPv4 and IPv6 addresses. Every third is suspect. */
static void put_service(struct hm_dns_zone *zone, const char *name, const char *srv_name,
                        unsigned count)
{
    struct hm_dns_targets targets = {0};
    for (unsigned i = 0; i < count; i++) {
        struct hm_dns_instance instance = {
            .host = hm_name_of("h0000"),
            .addr = {i % 2 ? 4 : 6, {10, 0, (uint8_t)(i >> 8), (uint8_t)i}, 80},
            .served = true,
            .healthy = true,
            .suspect = i % 3 == 0,
        };
        for (unsigned digit = 4, left = i; digit > 0; digit--, left /= 10) {
            instance.host.text[digit] = (char)('0' + left % 10);
        }
        hm_dns_targets_add_instance(&targets, &instance);
    }
    struct hm_dns_name hosts = name_of("host.z");
    struct hm_dns_set sets[2];
    struct hm_zone_settings settings = {.ttl_service = 5, .ttl_host = 60, .max_answers = 8};
    (void)hm_dns_targets_select(&targets, false);
    bool filled = hm_dns_targets_srv_set(&targets, &hosts, &settings, &sets[0]);
    HM_ASSERT(filled);
    put(zone, srv_name, sets, 1);
    put(zone, name, sets,
        hm_dns_targets_address_sets(&targets, &settings, HM_DNS_HOLDER_SERVICE, sets));
    hm_dns_targets_fini(&targets);
}

/* Adds a delegation with `count` name servers, to exceed the size of a datagram. */
static void delegate(const char *text, unsigned count)
{
    struct hm_dns_set set = {.type = HM_DNS_NS, .ttl = 60};
    struct hm_dns_name apex = name_of(text);
    struct hm_buf extra = {0};
    struct hm_dns_zone *zone;
    enum hm_status status = hm_dns_map_add_zone(map, &apex, true, &zone);
    HM_ASSERT(status == HM_OK);
    hm_dns_extra_append(&extra, HM_DNS_AAAA, 60, hm_bytes_of_text("0123456789abcdef"));
    for (unsigned i = 0; i < count; i++) {
        uint8_t label[] = {'n', (uint8_t)('a' + i)};
        struct hm_dns_name name;
        status = hm_dns_name_prepend((struct hm_bytes){label, sizeof label}, &apex, &name);
        HM_ASSERT(status == HM_OK);
        hm_dns_set_add(&set, hm_dns_name_bytes(&name), true, hm_buf_view(&extra));
    }
    put(zone, text, &set, 1);
    hm_buf_fini(&extra);
}

/* Adds a static record whose data ends with the name `target`. */
static void put_own(struct hm_dns_zone *zone, const char *name, uint16_t type, const char *target)
{
    struct hm_dns_set set = {.type = type, .ttl = 60};
    struct hm_dns_name end = name_of(target);
    uint8_t rdata[8 + HM_DNS_NAME_MAX] = {0};
    set.finds_addresses = hm_dns_static_finds_addresses(type, &set.target_offset);
    memcpy(rdata + set.target_offset, end.wire, end.size);
    hm_dns_set_add(&set, (struct hm_bytes){rdata, (size_t)set.target_offset + end.size}, true,
                   (struct hm_bytes){0});
    put(zone, name, &set, 1);
}

/* Adds alias chains, loops, DNAMEs that produce overlong names, and targets with addresses. */
static void put_own_records(struct hm_dns_zone *zone)
{
    static const struct {
        const char *name;
        uint16_t type;
        const char *target;
    } rows[] = {
        {"c.z", HM_DNS_CNAME, "w.z"},       {"l.z", HM_DNS_CNAME, "m.z"},
        {"m.z", HM_DNS_CNAME, "l.z"},       {"*.z", HM_DNS_CNAME, "c.z"},
        {"*.l.z", HM_DNS_CNAME, "x.d.z"},   {"g.z", HM_DNS_DNAME, "a.long.name.g.z"},
        {"h.z", HM_DNS_DNAME, "c.z"},       {"*.b.z", HM_DNS_CNAME, "b.z"},
        {"i.z", HM_DNS_MX, "b.z"},          {"*.i.z", HM_DNS_SRV, "w.z"},
        {"j.z", HM_DNS_CNAME, "_b._tcp.z"}, {"o.z", HM_DNS_CNAME, "outside"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        put_own(zone, rows[i].name, rows[i].type, rows[i].target);
    }
}

static void install_filters(void)
{
    static const struct hm_conf_key key = {.name = "filters",
                                           .type = HM_CONF_MAP,
                                           .shape = HM_CONF_LIST,
                                           .child = &hm_dns_filters_schema};
    static const struct hm_conf_schema schema = {&key, 1, ""};
    static const char text[] =
        "filters: [acl: {deny: [10.0.0.0/8], zones: [b.z]}, nsid: {name: n}, "
        "cookies: {}, chaos: {}, rrl: {responses_per_second: 2}, log: {}]";
    struct hm_name node = hm_name_of("n");
    struct hm_conf_errors errors = {0};
    struct hm_conf *conf;
    enum hm_status status =
        hm_conf_parse(&schema, "filters", hm_bytes_of_text(text), &errors, &conf);
    HM_ASSERT(status == HM_OK);
    filters =
        hm_dns_filters_new(hm_conf_get(hm_conf_root(conf), "filters"), 1, &node, NULL, &errors);
    HM_ASSERT(errors.count == 0);
    hm_conf_free(conf);
}

/* Sends one message of a zone transfer, without access control. */
static size_t transfer(struct hm_dns_transfer_handler *transfer_handler,
                       struct hm_dns_answerer *answerer, const struct hm_dns_client *client,
                       struct hm_bytes packet, const struct hm_dns_query *query, uint8_t *out,
                       enum hm_dns_rcode *rcode)
{
    static struct hm_dns_image *image;
    struct hm_dns_name apex = name_of("z");
    (void)transfer_handler;
    (void)rcode;
    if (!image) {
        static const uint8_t soa[2 + HM_DNS_SOA_NUMBERS_SIZE]; /* starts with two root names */
        image = hm_dns_image_new(&apex, (struct hm_bytes){soa, sizeof soa}, 5);
    }
    struct hm_dns_transfer *sent =
        hm_dns_transfer_new(packet, query, &image, 1, query->type == HM_DNS_AXFR, NULL);
    size_t size =
        hm_dns_transfer_next(sent, out, hm_dns_answer_limit(answerer, query, client->tcp), 1);
    hm_dns_transfer_free(sent);
    return size;
}

static void found(bool compact)
{
    map = hm_dns_map_new();
    struct hm_dns_name apex = name_of("z");
    struct hm_dns_zone *zone;
    enum hm_status status = hm_dns_map_add_zone(map, &apex, false, &zone);
    HM_ASSERT(status == HM_OK);
    hm_dns_zone_set_soa(zone, &(struct hm_dns_soa_fields){.mname = name_of("n.z"),
                                                          .rname = name_of("r.z"),
                                                          .serial = 1,
                                                          .ttl = 3600,
                                                          .negative_ttl = 5});
    static const uint8_t seed[HM_DNSSEC_SEED_BYTES];
    struct hm_dnssec_signer signer = {.key_count = 1, .time = 1780000000, .compact = compact};
    bool read = hm_dnssec_key_read((struct hm_bytes){seed, sizeof seed}, &signer.keys[0]);
    HM_ASSERT(read);
    hm_dnssec_zones_add(&served, map, zone, &signer);
    delegate("d.z", 25);
    put_service(zone, "w.z", "_w._tcp.z", 5);
    put_service(zone, "b.z", "_b._tcp.z", 2000);
    struct hm_dns_set set = {.type = HM_DNS_TXT, .ttl = 60};
    hm_dns_set_add(&set, hm_bytes_of_text("\003tag"), true, (struct hm_bytes){0});
    put(zone, "t.z", &set, 1);
    put_own_records(zone);
    hm_dnssec_zones_sign(&served);
}

static void install_keys(void)
{
    keys = hm_dns_tsig_keys_new(1); /* key of the seed `signed` in dns.tar, which gets BADTIME */
    keys->keys[0] = (struct hm_dns_tsig_key){.name = name_of("kkk.test"), .secret_size = 40};
    for (uint8_t i = 0; i < 40; i++) {
        keys->keys[0].secret[i] = i;
    }
}

/* Advances the clock by 150 ms per query, so that `rrl` takes all its paths. */
static struct hm_dns_answer_result answer_filtered(struct hm_dns_answerer *answerer,
                                                   struct hm_bytes query, bool tcp, uint8_t *out)
{
    static struct hm_dns_client client = {.addr = {4, {10, 0, 0, 1}, 4242}};
    client.time_ms += 150;
    client.tcp = tcp;
    return hm_dns_answer_filtered(answerer, filters, &client, query, out);
}

/* Accepts NOTIFY messages for half of the zones. */
static bool hear(struct hm_dns_notify_handler *notified, const struct hm_dns_name *zone,
                 const struct hm_addr *from, const struct hm_dns_name *key)
{
    (void)notified;
    (void)from;
    (void)key;
    return zone->size % 2;
}

static void check_refusal(struct hm_dns_refusal_handler *, const struct hm_dns_name *,
                          const struct hm_dns_name *name, const struct hm_addr *)
{
    HM_ASSERT(hm_dns_name_is_private(hm_dns_name_bytes(name)));
}

static void send_query(struct hm_bytes query, bool tcp, uint16_t udp_payload, bool filtered)
{
    static uint8_t out[HM_DNS_TCP_MAX];
    struct hm_dns_transfer_handler transfer_handler = {.answer = transfer};
    struct hm_dns_notify_handler notified = {.deliver = hear};
    struct hm_dns_client client = {.tcp = tcp};
    struct hm_dns_refusal_handler refusal_handler = {.deliver = check_refusal};
    struct hm_dns_answerer answerer = {.map = map,
                                       .udp_payload = udp_payload,
                                       .hides_private_names = query.size > 0 && query.data[0] % 2,
                                       .refusal_handler = &refusal_handler,
                                       .keys = keys,
                                       .transfer_handler = &transfer_handler,
                                       .notify_handler = &notified};
    hm_dns_map_prefetch(map, &query, 1);
    struct hm_dns_answer_result answered = filtered ? answer_filtered(&answerer, query, tcp, out)
                                                    : hm_dns_answer(&answerer, query, tcp, out);
    HM_ASSERT(!filtered || answered.outcome != HM_DNS_NEEDS_CLIENT);
    size_t size = answered.outcome == HM_DNS_NEEDS_CLIENT
                      ? hm_dns_answer_peer(&answerer, &client, query, out)
                      : answered.size;
    HM_ASSERT(size <= (tcp ? HM_DNS_TCP_MAX : udp_payload));
    if (size == 0) {
        return;
    }
    HM_ASSERT(size >= HM_DNS_HEADER_SIZE && memcmp(out, query.data, 2) == 0);
    HM_ASSERT((out[2] & 0x80) != 0 && (out[3] & 0x80) == 0); /* QR is set, RA is clear */
    ldns_pkt *packet = NULL;
    ldns_status status = ldns_wire2pkt(&packet, out, size);
    HM_ASSERT(status == LDNS_STATUS_OK);
    ldns_pkt_free(packet);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct hm_dns_map *maps[2]; /* the same zone, the second time with compact denial */
    if (!map) {
        hm_dns_thread_enter();
        urcu_qsbr_thread_online();
        for (int compact = 0; compact < 2; compact++) {
            found(compact);
            maps[compact] = map;
        }
        install_keys();
        install_filters();
    }
    struct hm_bytes query = {data, size};
    for (int round = 0; round < 4; round++) {
        bool filtered = round % 2;
        map = maps[round / 2];
        send_query(query, false, HM_DNS_UDP_MIN, filtered);
        send_query(query, false, HM_DNS_UDP_MAX, filtered);
        send_query(query, true, HM_DNS_UDP_DEFAULT, filtered);
    }
    urcu_qsbr_quiescent_state();
    return 0;
}
