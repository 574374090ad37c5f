/* Differential test of the two stores that serve queries: the map of live names and the zone
 * image. Both stores get the same records and queries, and their responses must be equal except
 * as listed in normalize(). The zones are small and random, so that names overlap in every
 * possible way. */
#include "core/base/random.h"
#include "dns_processor/records/static_records.h"
#include "tests/unit/dns/dns_fixture.h"
#include "tests/unit/dns/dnssec_zone.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

#define ZONE       "corp.internal"
#define ZONES      60u
#define QUESTIONS  400u
#define NAMES_MAX  12u
#define ZONE_BYTES 4096u

/* ---- random zones ---- */

/* Generates a name of up to three labels below the zone, from so few labels that most names
 * overlap. */
static void make_name(struct hm_random *random, char out[64])
{
    static const char *const labels[] = {"a", "b", "c", "*"};
    size_t size = 0;
    out[0] = '\0';
    for (uint64_t count = 1 + hm_random_below(random, 3); count > 0; count--) {
        /* A wildcard may only be the first label. */
        size_t label_choices = size ? 3 : 4;
        size += (size_t)snprintf(out + size, 64 - size, "%s.",
                                 labels[hm_random_below(random, label_choices)]);
    }
    snprintf(out + size, 64 - size, ZONE);
}

/* Is `name` below `above`? */
static bool is_below(const char *name, const char *above)
{
    size_t size = strlen(name), tail = strlen(above);
    return size > tail && name[size - tail - 1] == '.' && strcmp(name + size - tail, above) == 0;
}

struct names {
    char text[NAMES_MAX][64];
    char kind[NAMES_MAX]; /* record type: A, C(NAME), D(NAME), N(S), M(X) */
    size_t count;
};

/* Adds records for a random name, unless the name already has records or conflicts with a
 * delegation above or below it. Names below a DNAME are hidden. */
static void add_name(struct hm_random *random, struct names *names, char *zone, size_t *size)
{
    static const char kinds[] = "AAAMMCCDNN";
    char name[64], target[64];
    char kind = kinds[hm_random_below(random, sizeof kinds - 1)];
    make_name(random, name);
    make_name(random, target);
    for (size_t i = 0; i < names->count; i++) {
        bool covers = kind == 'N' || (kind == 'D' && names->kind[i] == 'N');
        bool is_covered =
            names->kind[i] == 'N' ? kind != 'A' : names->kind[i] == 'D' && kind == 'N';
        if (strcmp(name, names->text[i]) == 0 || (covers && is_below(names->text[i], name)) ||
            (is_covered && is_below(name, names->text[i]))) {
            return;
        }
    }
    if (name[0] == '*' && (kind == 'N' || kind == 'D')) {
        return;
    }
    char *at = zone + *size;
    size_t room = ZONE_BYTES - *size;
    int added = kind == 'A' ? snprintf(at, room, "%s. 5 A 10.0.0.1\n%s. 5 TXT \"t\"\n", name, name)
                : kind == 'M' ? snprintf(at, room, "%s. 5 MX 1 %s.\n", name, target)
                : kind == 'C' ? snprintf(at, room, "%s. 5 CNAME %s.\n", name, target)
                : kind == 'D' ? snprintf(at, room, "%s. 5 DNAME %s.\n", name, target)
                              : snprintf(at, room, "%s. 5 NS ns.%s.\n%s. 5 DS 1 15 2 %064u\n", name,
                                         name, name, 7);
    *size += (size_t)added;
    memcpy(names->text[names->count], name, sizeof name);
    names->kind[names->count++] = kind;
}

static void make_zone(struct hm_random *random, char zone[ZONE_BYTES])
{
    struct names names = {0};
    size_t size = (size_t)snprintf(zone, ZONE_BYTES,
                                   ZONE ". 3600 SOA ns1." ZONE ". hostmaster." ZONE
                                        ". 7 60 10 604800 5\n" ZONE ". 5 NS ns." ZONE ".\nns." ZONE
                                        ". 5 A 10.9.9.9\n");
    if (!hm_random_below(random, 8)) { /* an alias of another zone */
        size += (size_t)snprintf(zone + size, ZONE_BYTES - size, ZONE ". 5 DNAME example.org.\n");
        names = (struct names){.text = {ZONE}, .kind = "D", .count = 1};
    }
    while (names.count < NAMES_MAX - 2 && hm_random_below(random, 40)) {
        add_name(random, &names, zone, &size);
    }
}

/* ---- the stores ---- */

static struct hm_dns_set set_of(const struct hm_dns_image_set *from)
{
    struct hm_dns_set set = {.type = from->type, .ttl = from->ttl};
    set.finds_addresses = hm_dns_static_finds_addresses(from->type, &set.target_offset);
    for (uint32_t i = 0; i < from->count; i++) {
        hm_dns_set_add(&set, from->rdata[i], true, (struct hm_bytes){0});
    }
    return set;
}

/* Puts a name into the map, where each delegation is a separate zone. */
static void put_name(struct dns_fixture *fixture, const struct hm_dns_image_name *from)
{
    struct hm_dns_set sets[8];
    struct hm_dns_name name = {.size = (uint8_t)from->name.size};
    memcpy(name.wire, from->name.data, from->name.size);
    struct hm_dns_zone *zone = hm_dns_map_zone_of(fixture->map, &name);
    if (hm_dns_image_find_set(from, HM_DNS_NS) &&
        !hm_dns_name_equal(&name, hm_dns_zone_name(zone))) {
        assert_int_equal(hm_dns_map_add_zone(fixture->map, &name, true, &zone), HM_OK);
    }
    size_t count = 0;
    for (uint32_t i = 0; i < from->set_count; i++) {
        if (!hm_dns_zone_is_delegated(zone) || from->sets[i].type != HM_DNS_TXT) { /* only glue */
            sets[count++] = set_of(&from->sets[i]);
        }
    }
    assert_int_equal(hm_dns_map_put(fixture->map, zone, &name, sets, count), HM_OK);
    while (count > 0) {
        hm_dns_set_fini(&sets[--count]);
    }
}

static void fill_map(struct dns_fixture *fixture, const struct hm_dns_image *image)
{
    const struct hm_dns_image_name *at = hm_dns_image_next(image, (struct hm_bytes){0});
    for (; at; at = hm_dns_image_next(image, at->name)) {
        put_name(fixture, at);
    }
}

/* Returns a map in which the zone belongs to another server, so that the image serves all
 * queries. */
static struct hm_dns_map *map_of_image(const struct hm_dns_image *image)
{
    struct hm_dns_map *map = hm_dns_map_new();
    struct hm_dns_zone *zone;
    assert_int_equal(hm_dns_map_add_zone(map, hm_dns_image_apex(image), false, &zone), HM_OK);
    hm_dns_zone_set_signed(zone, hm_dns_image_hold(image));
    return map;
}

/* ---- comparing ---- */

/* Normalizes a section. For ANY queries, each store returns one type, and the stores may choose
 * different types. */
static void put_section(const ldns_rr_list *list, bool is_any, struct hm_buf *out)
{
    ldns_rr_list *sorted = ldns_rr_list_clone(list);
    ldns_rr_list_sort(sorted);
    for (size_t i = 0; i < ldns_rr_list_rr_count(sorted); i++) {
        if (i && ldns_rr_compare(ldns_rr_list_rr(sorted, i - 1), ldns_rr_list_rr(sorted, i)) == 0) {
            fail_msg("repeated: %s", dns_rr_text(sorted, i));
        }
        hm_buf_printf(out, "%s\n", is_any ? "some record" : dns_rr_text(sorted, i));
    }
    ldns_rr_list_deep_free(sorted);
}

static void normalize(const ldns_pkt *answer, ldns_rr_type type, struct hm_buf *out)
{
    bool is_referral = ldns_rr_list_rr_count(ldns_pkt_answer(answer)) == 0 &&
                       !ldns_pkt_aa(answer) && !ldns_pkt_get_rcode(answer);
    bool is_any = type == LDNS_RR_TYPE_ANY && !is_referral;
    hm_buf_printf(out, "rcode %d aa %d tc %d\n", ldns_pkt_get_rcode(answer), ldns_pkt_aa(answer),
                  ldns_pkt_tc(answer));
    put_section(ldns_pkt_answer(answer), is_any, out);
    put_section(ldns_pkt_authority(answer), false, out);
    if (!is_any) {
        put_section(ldns_pkt_additional(answer), false, out);
    }
}

static void compare_answers(struct dns_fixture *fixture, struct hm_dns_map *other,
                            const struct dns_query_spec *query, const char *zone)
{
    struct hm_buf texts[2] = {{0}};
    const struct hm_dns_map *maps[] = {fixture->map, other};
    for (size_t i = 0; i < 2; i++) {
        fixture->answerer.map = maps[i];
        ldns_pkt *answer = dns_run_query(fixture, query);
        normalize(answer, query->type, &texts[i]);
        ldns_pkt_free(answer);
    }
    if (!hm_bytes_equal(hm_buf_view(&texts[0]), hm_buf_view(&texts[1]))) {
        char *type = ldns_rr_type2str(query->type);
        fprintf(stderr, "%s %s in zone\n%s\nfrom the map:\n%.*s\nfrom the image:\n%.*s",
                query->name, type, zone, (int)texts[0].size, (char *)texts[0].data,
                (int)texts[1].size, (char *)texts[1].data);
        fail();
    }
    hm_buf_fini(&texts[0]);
    hm_buf_fini(&texts[1]);
    fixture->answerer.map = fixture->map;
}

TEST(test_both_stores_answer_alike)
{
    static const ldns_rr_type types[] = {
        LDNS_RR_TYPE_A,  LDNS_RR_TYPE_A,   LDNS_RR_TYPE_TXT, LDNS_RR_TYPE_MX,    LDNS_RR_TYPE_CNAME,
        LDNS_RR_TYPE_DS, LDNS_RR_TYPE_SOA, LDNS_RR_TYPE_NS,  LDNS_RR_TYPE_DNAME, LDNS_RR_TYPE_ANY};
    struct hm_random random;
    hm_random_init(&random, 1);
    for (size_t i = 0; i < ZONES; i++) {
        char zone[ZONE_BYTES], name[64];
        struct dns_fixture fixture = {0};
        make_zone(&random, zone);
        dns_fixture_init(&fixture);
        struct hm_dns_image *image = dnssec_zone_read(zone);
        struct hm_dns_map *other = map_of_image(image);
        fill_map(&fixture, image);
        for (size_t q = 0; q < QUESTIONS; q++) {
            make_name(&random, name);
            struct dns_query_spec query = {
                hm_random_below(&random, 10) ? name : ZONE,
                types[hm_random_below(&random, sizeof types / sizeof *types)], .tcp = true};
            compare_answers(&fixture, other, &query, zone);
        }
        hm_dns_map_free(other);
        hm_dns_image_release(image);
        dns_fixture_fini(&fixture);
    }
}

TEST(test_names_below_a_removed_dname_reappear)
{
    struct dns_fixture fixture = {0};
    dns_fixture_init(&fixture);
    struct hm_dns_image *image = dnssec_zone_read(
        ZONE ". 60 SOA a. b. 1 1 1 1 1\na." ZONE ". 5 DNAME b.\nx.a." ZONE ". 5 A 10.0.0.1\n");
    struct hm_dns_name alias, hidden;
    assert_int_equal(hm_dns_name_parse("a." ZONE, &alias), HM_OK);
    assert_int_equal(hm_dns_name_parse("x.a." ZONE, &hidden), HM_OK);
    fill_map(&fixture, image);
    assert_null(hm_dns_map_at(fixture.map, hm_dns_name_bytes(&hidden)));
    hm_dns_map_remove(fixture.map, hm_dns_map_zone_of(fixture.map, &alias), &alias);
    assert_non_null(hm_dns_map_at(fixture.map, hm_dns_name_bytes(&hidden)));
    hm_dns_image_release(image);
    dns_fixture_fini(&fixture);
}
