#include "tests/bench/dns_services.h"

#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/base/random.h"
#include "core/conf/parser.h"
#include "dns_processor/dnssec/signed_zone.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Filters call this function, which a node normally provides. */
void hm_module_log(struct hm_module_ctx *ctx, enum hm_log_level level, const char *event,
                   const char *format, ...)
{
    (void)ctx, (void)level, (void)event, (void)format;
}

static struct hm_dns_name parse_name(const char *text)
{
    struct hm_dns_name name;
    enum hm_status status = hm_dns_name_parse(text, &name);
    HM_ASSERT(status == HM_OK);
    return name;
}

static struct hm_dns_name service_name(const struct hm_dns_name *apex, size_t i)
{
    char label[32];
    struct hm_dns_name name;
    (void)snprintf(label, sizeof label, "service-%zu", i);
    enum hm_status status = hm_dns_name_prepend(hm_bytes_of_text(label), apex, &name);
    HM_ASSERT(status == HM_OK);
    return name;
}

void services_put(struct hm_dns_map *map, size_t i)
{
    struct hm_dns_name apex = parse_name(SERVICES_ZONE);
    struct hm_dns_name name = service_name(&apex, i);
    struct hm_dns_set set = {.type = HM_DNS_A, .ttl = 5, .max = 8};
    for (uint8_t last = 1; last <= 2; last++) {
        uint8_t ip[4] = {10, (uint8_t)(i >> 8), (uint8_t)i, last};
        hm_dns_set_add(&set, (struct hm_bytes){ip, 4}, true, (struct hm_bytes){0});
    }
    enum hm_status status = hm_dns_map_put(map, hm_dns_map_zone_of(map, &apex), &name, &set, 1);
    HM_ASSERT(status == HM_OK);
    hm_dns_set_fini(&set);
}

struct hm_dns_map *services_map(size_t count)
{
    struct hm_dns_name apex = parse_name(SERVICES_ZONE);
    struct hm_dns_map *map = hm_dns_map_new();
    struct hm_dns_zone *zone;
    enum hm_status status = hm_dns_map_add_zone(map, &apex, false, &zone);
    HM_ASSERT(status == HM_OK);
    hm_dns_zone_set_soa(zone, &(struct hm_dns_soa_fields){.mname = apex, .rname = apex});
    for (size_t i = 0; i < count; i++) {
        services_put(map, i);
    }
    return map;
}

/* Builds the same zone as a zone snapshot. */
static struct hm_dns_image *services_image(size_t count)
{
    struct hm_dns_name apex = parse_name(SERVICES_ZONE);
    uint8_t soa[2 + HM_DNS_SOA_NUMBERS_SIZE] = {0};
    struct hm_bytes rdata = {soa, sizeof soa};
    struct hm_dns_image *image = hm_dns_image_new(&apex, rdata, 0);
    for (size_t i = 0; i < count; i++) {
        struct hm_dns_name name = service_name(&apex, i);
        uint8_t ips[2][4] = {{10, (uint8_t)(i >> 8), (uint8_t)i, 1},
                             {10, (uint8_t)(i >> 8), (uint8_t)i, 2}};
        struct hm_bytes addresses[2] = {{ips[0], 4}, {ips[1], 4}};
        struct hm_dns_image_set set = {HM_DNS_A, 5, 2, addresses};
        struct hm_dns_image_name put = {hm_dns_name_bytes(&name), 1, &set};
        struct hm_dns_image *changed = hm_dns_image_change(image, rdata, 0, &put, 1);
        hm_dns_image_release(image);
        image = changed;
    }
    return image;
}

void services_sign(struct hm_dns_map *map, size_t count)
{
    struct hm_dns_name apex = parse_name(SERVICES_ZONE);
    static const uint8_t seed[HM_DNSSEC_SEED_BYTES] = {1};
    struct hm_dnssec_signer signer = {.key_count = 1, .time = 1780000000};
    HM_ASSERT(hm_dnssec_key_read((struct hm_bytes){seed, sizeof seed}, &signer.keys[0]));
    struct hm_dns_image *plain = services_image(count);
    hm_dns_zone_set_signed(hm_dns_map_zone_of(map, &apex),
                           hm_dnssec_sign_zone(&signer, plain, NULL, NULL));
    hm_dns_image_release(plain);
}

struct hm_dns_map *services_secondary(size_t count)
{
    struct hm_dns_name apex = parse_name(SERVICES_ZONE);
    struct hm_dns_map *map = hm_dns_map_new();
    struct hm_dns_zone *zone;
    enum hm_status status = hm_dns_map_add_zone(map, &apex, false, &zone);
    HM_ASSERT(status == HM_OK);
    hm_dns_zone_set_signed(zone, services_image(count));
    return map;
}

struct hm_dns_filters *services_filters(const char *yaml)
{
    if (!yaml) {
        return NULL;
    }
    static const struct hm_conf_key key = {.name = "filters",
                                           .type = HM_CONF_MAP,
                                           .shape = HM_CONF_LIST,
                                           .child = &hm_dns_filters_schema};
    static const struct hm_conf_schema schema = {&key, 1, ""};
    static const struct hm_name node;
    static const struct hm_module_io io;
    struct hm_conf_errors errors = {0};
    struct hm_buf file = {0};
    struct hm_buf reported = {0};
    struct hm_conf *conf = hm_conf_new(&schema, HM_CONF_STRICT);
    hm_buf_printf(&file, "filters: %s", yaml);
    hm_conf_add(conf, "filters", hm_buf_view(&file), &errors);
    struct hm_dns_filters *filters = NULL;
    if (hm_conf_finish(conf, &errors) == HM_OK) {
        filters =
            hm_dns_filters_new(hm_conf_get(hm_conf_root(conf), "filters"), 1, &node, &io, &errors);
    }
    hm_conf_errors_print(&errors, &reported);
    if (reported.size) {
        (void)fprintf(stderr, "%.*s", (int)reported.size, (const char *)reported.data);
        exit(2);
    }
    hm_buf_fini(&file);
    hm_conf_free(conf);
    return filters;
}

struct question *services_questions(const char *zone, size_t names, size_t count)
{
    struct hm_dns_name apex = parse_name(zone);
    struct hm_random random;
    hm_random_init(&random, 1);
    struct question *questions = hm_alloc(count, sizeof *questions);
    for (size_t i = 0; i < count; i++) {
        struct hm_dns_name name = service_name(&apex, hm_random_below(&random, names));
        struct question *question = &questions[i];
        static const uint8_t header[12] = {0, 1, 1, 0, 0, 1};
        static const uint8_t tail[4] = {0, HM_DNS_A, 0, HM_DNS_CLASS_IN};
        HM_ASSERT(sizeof header + name.size + sizeof tail <= sizeof question->packet);
        memcpy(question->packet, header, sizeof header);
        memcpy(question->packet + sizeof header, name.wire, name.size);
        memcpy(question->packet + sizeof header + name.size, tail, sizeof tail);
        question->size = (uint8_t)(sizeof header + name.size + sizeof tail);
    }
    return questions;
}

void question_add_cookie(struct question *question, const uint8_t *cookie, uint8_t size)
{
    const uint8_t opt[OPT_HEAD_SIZE + 4] = {0, 0, HM_DNS_OPT,          4, 208, 0, 0,   0,
                                            0, 0, (uint8_t)(4 + size), 0, 10,  0, size};
    HM_ASSERT(question->size + sizeof opt + size <= sizeof question->packet);
    memcpy(question->packet + question->size, opt, sizeof opt);
    memcpy(question->packet + question->size + sizeof opt, cookie, size);
    question->packet[11] = 1;
    question->size = (uint8_t)(question->size + sizeof opt + size);
}

void question_set_dnssec_ok(struct question *question)
{
    static const uint8_t opt[OPT_HEAD_SIZE] = {0, 0, HM_DNS_OPT, 4, 208, 0, 0, 0x80};
    HM_ASSERT(question->size + sizeof opt <= sizeof question->packet);
    memcpy(question->packet + question->size, opt, sizeof opt);
    question->packet[11] = 1;
    question->size = (uint8_t)(question->size + sizeof opt);
}

void question_use_missing_name(struct question *question)
{
    question->packet[HM_DNS_HEADER_SIZE + question->packet[HM_DNS_HEADER_SIZE]] = 'x';
}
