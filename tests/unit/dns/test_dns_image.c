/* Tests zone images against a sorted array, over many random changes. */
#include "core/base/memory.h"
#include "core/base/random.h"
#include "dns_processor/records/zone_image.h"
#include "dns_processor/wire/packet.h"
#include "tests/unit/dns/dns_name_order.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NAMES   300u
#define CHANGES 4000u
#define HELD    20u /* old images that are retained while new images derive from them */

static struct hm_dns_name name_of(const char *text)
{
    struct hm_dns_name name;
    assert_int_equal(hm_dns_name_parse(text, &name), HM_OK);
    return name;
}

/* The rdata of an SOA record with this serial. */
static struct hm_bytes soa_of(uint8_t soa[22], uint32_t serial)
{
    memset(soa, 0, 22);
    for (int i = 0; i < 4; i++) {
        soa[2 + i] = (uint8_t)(serial >> (24 - 8 * i));
    }
    return (struct hm_bytes){soa, 22};
}

/* Sets `name` to `value` A records, or removes the name if `value` is 0. */
static struct hm_dns_image *change_name(const struct hm_dns_image *before, uint32_t serial,
                                        const struct hm_dns_name *name, uint32_t value)
{
    uint8_t soa[22];
    uint8_t ips[4][4] = {{10, 0, 0, 1}, {10, 0, 0, 2}, {10, 0, 0, 3}, {10, 0, 0, 4}};
    struct hm_bytes rdata[4] = {{ips[0], 4}, {ips[1], 4}, {ips[2], 4}, {ips[3], 4}};
    struct hm_dns_image_set set = {.type = 1, .ttl = 5, .count = value, .rdata = rdata};
    struct hm_dns_image_name change = {hm_dns_name_bytes(name), value > 0, &set};
    return hm_dns_image_change(before, soa_of(soa, serial), 60, &change, 1);
}

TEST(test_names_sort_in_canonical_order)
{
    /* RFC 4034, section 6.1, whose names are in lower case here. */
    static const char *const names[] = {"example",
                                        "a.example",
                                        "yljkjljk.a.example",
                                        "z.a.example",
                                        "zabc.a.example",
                                        "z.example",
                                        "\\000.z.example",
                                        "\\000\\000.z.example",
                                        "\\001.z.example",
                                        "\\001\\000.z.example",
                                        "\\002.z.example",
                                        "*.z.example",
                                        "\\200.z.example"};
    size_t count = sizeof names / sizeof *names;
    for (size_t i = 0; i < count; i++) {
        for (size_t j = 0; j < count; j++) {
            struct hm_dns_name a = name_of(names[i]);
            struct hm_dns_name b = name_of(names[j]);
            int order = dns_name_order(hm_dns_name_bytes(&a), hm_dns_name_bytes(&b));
            assert_int_equal((order > 0) - (order < 0), (i > j) - (i < j));
        }
    }
    struct hm_dns_name apex = name_of("example");
    uint8_t soa[22];
    struct hm_dns_image *image = hm_dns_image_new(&apex, soa_of(soa, 0), 60);
    for (size_t i = count; i-- > 0;) {
        struct hm_dns_name name = name_of(names[i]);
        struct hm_dns_image *changed = change_name(image, 1, &name, 1);
        hm_dns_image_release(image);
        image = changed;
    }
    const struct hm_dns_image_name *at = hm_dns_image_next(image, (struct hm_bytes){0});
    assert_ptr_equal(hm_dns_image_top(image), at);
    for (size_t i = 0; i < count; i++, at = hm_dns_image_next(image, at->name)) {
        struct hm_dns_name name = name_of(names[i]);
        assert_true(hm_bytes_equal(at->name, hm_dns_name_bytes(&name)));
    }
    assert_null(at);
    hm_dns_image_release(image);
}

/* The reference model for the images. */
struct model {
    uint32_t values[NAMES]; /* number of A records per name; 0: absent */
};

static struct hm_dns_name names[NAMES]; /* in canonical order */

static int compare_names(const void *a, const void *b)
{
    return dns_name_order(hm_dns_name_bytes(a), hm_dns_name_bytes(b));
}

static void make_names(void)
{
    static const char *const tails[] = {"corp.internal", "b.corp.internal", "x.b.corp.internal"};
    for (unsigned i = 0; i < NAMES; i++) {
        char text[64];
        snprintf(text, sizeof text, "n%u.%s", i / 3, tails[i % 3]);
        names[i] = name_of(text);
    }
    qsort(names, NAMES, sizeof *names, compare_names);
}

static void expect_name(const struct hm_dns_image_name *found, size_t i, const struct model *model)
{
    if (i >= NAMES) {
        assert_null(found);
        return;
    }
    assert_non_null(found);
    assert_true(hm_bytes_equal(found->name, hm_dns_name_bytes(&names[i])));
    assert_int_equal(found->set_count, 1);
    assert_int_equal(found->sets[0].count, model->values[i]);
    assert_int_equal(found->sets[0].rdata[0].data[3], 1);
}

static void expect_image(const struct hm_dns_image *image, const struct model *model)
{
    size_t count = 0;
    size_t before = NAMES; /* the previous name that exists */
    for (size_t i = 0; i < NAMES; i++) {
        struct hm_bytes name = hm_dns_name_bytes(&names[i]);
        expect_name(hm_dns_image_previous(image, name), before, model);
        if (model->values[i]) {
            struct hm_bytes last =
                before < NAMES ? hm_dns_name_bytes(&names[before]) : (struct hm_bytes){0};
            expect_name(hm_dns_image_find(image, name), i, model);
            expect_name(hm_dns_image_next(image, last), i, model);
            before = i;
            count++;
        } else {
            assert_null(hm_dns_image_find(image, name));
        }
    }
    expect_name(hm_dns_image_previous(image, (struct hm_bytes){0}), before, model);
    assert_int_equal(hm_dns_image_name_count(image), count);
}

static void expect_differences(const struct hm_dns_image *before, const struct model *old,
                               const struct hm_dns_image *after, const struct model *now)
{
    static const struct model empty;
    struct hm_dns_image_walk walk;
    const struct hm_dns_image_name *pair[2];
    hm_dns_image_walk_begin(&walk, before, after);
    old = before ? old : &empty;
    for (size_t i = 0; i < NAMES; i++) {
        if (old->values[i] != now->values[i]) {
            assert_true(hm_dns_image_walk_next(&walk, &pair[0], &pair[1]));
            expect_name(pair[0], old->values[i] ? i : NAMES, old);
            expect_name(pair[1], now->values[i] ? i : NAMES, now);
        }
    }
    assert_false(hm_dns_image_walk_next(&walk, &pair[0], &pair[1]));
}

TEST(test_random_changes_match_a_reference_model)
{
    struct hm_random random;
    struct hm_dns_image *images[HELD];
    struct model *models = hm_alloc(HELD, sizeof *models);
    struct hm_dns_name apex = name_of("corp.internal");
    uint8_t soa[22];
    make_names();
    hm_random_init(&random, 1);
    for (size_t i = 0; i < HELD; i++) {
        images[i] = hm_dns_image_new(&apex, soa_of(soa, 0), 60);
    }
    for (uint32_t step = 1; step <= CHANGES; step++) {
        size_t from = hm_random_below(&random, HELD);
        size_t to = hm_random_below(&random, HELD);
        size_t at = hm_random_below(&random, NAMES);
        uint32_t value = (uint32_t)hm_random_below(&random, step / 1000 % 2 ? 2 : 5);
        struct hm_dns_image *changed = change_name(images[from], step, &names[at], value);
        assert_int_equal(hm_dns_image_serial(changed), step);
        hm_dns_image_release(images[to]);
        images[to] = changed;
        models[to] = models[from];
        models[to].values[at] = value;
        if (step % 50 == 0) {
            expect_image(images[from], &models[from]);
            expect_image(changed, &models[to]);
            expect_differences(images[from], &models[from], changed, &models[to]);
            expect_differences(NULL, NULL, changed, &models[to]);
        }
    }
    for (size_t i = 0; i < HELD; i++) {
        expect_image(images[i], &models[i]);
        hm_dns_image_release(images[i]);
    }
    hm_free(models);
}

/* Writing identical records changes nothing, so both images share all their data. */
TEST(test_identical_records_share_their_data)
{
    struct hm_dns_name name = name_of("a.corp.internal");
    struct hm_dns_name apex = name_of("corp.internal");
    const struct hm_dns_image_name *pair[2];
    struct hm_dns_image_walk walk;
    uint8_t soa[22];
    struct hm_dns_image *images[4];
    images[0] = hm_dns_image_new(&apex, soa_of(soa, 1), 60);
    images[1] = change_name(images[0], 2, &name, 2);
    images[2] = change_name(images[1], 3, &name, 2);
    assert_ptr_equal(hm_dns_image_find(images[1], hm_dns_name_bytes(&name)),
                     hm_dns_image_find(images[2], hm_dns_name_bytes(&name)));
    images[3] = change_name(images[0], 4, &name, 2); /* a different path to the same content */
    hm_dns_image_walk_begin(&walk, images[2], images[3]);
    assert_false(hm_dns_image_walk_next(&walk, &pair[0], &pair[1]));
    for (size_t i = 0; i < 4; i++) {
        hm_dns_image_release(images[i]);
    }
}

/* Names that are inserted in descending order are found in order. The walk asserts that the
 * tree's depth is bounded. */
TEST(test_names_inserted_in_reverse_are_walked_in_order)
{
    struct hm_dns_name apex = name_of("corp.internal");
    uint8_t soa[22];
    struct hm_dns_image *image = hm_dns_image_new(&apex, soa_of(soa, 0), 60);
    size_t count = 0;
    for (unsigned i = 0; i < 5000; i++) {
        char text[64];
        snprintf(text, sizeof text, "n%04u.corp.internal", 5000 - i);
        struct hm_dns_name name = name_of(text);
        struct hm_dns_image *changed = change_name(image, i, &name, 1);
        hm_dns_image_release(image);
        image = changed;
    }
    struct hm_dns_image_walk walk;
    const struct hm_dns_image_name *pair[2];
    hm_dns_image_walk_begin(&walk, NULL, image);
    while (hm_dns_image_walk_next(&walk, &pair[0], &pair[1])) {
        count++;
    }
    assert_int_equal(count, 5000);
    hm_dns_image_release(image);
}

/* NSEC3 owner names form a separate ring, which lookups of ordinary names do not see. */
TEST(test_nsec3_names_are_invisible_to_ordinary_lookups)
{
    static const char *const texts[] = {"corp.internal", "b.corp.internal", "d.corp.internal",
                                        "a.corp.internal", "c.corp.internal"}; /* two are hashed */
    struct hm_dns_name apex = name_of(texts[0]);
    struct hm_bytes rdata = {(const uint8_t *)"data", 4};
    const struct hm_dns_image_set sets[] = {{HM_DNS_RRSIG, 5, 1, &rdata},
                                            {HM_DNS_NSEC3, 5, 1, &rdata}};
    const struct hm_dns_image_name *pair[2];
    struct hm_dns_name all[5];
    struct hm_dns_image_name changes[5];
    uint8_t soa[22];
    for (size_t i = 0; i < 5; i++) {
        all[i] = name_of(texts[i]);
        changes[i] = (struct hm_dns_image_name){hm_dns_name_bytes(&all[i]), i < 3 ? 1 : 2, sets};
    }
    struct hm_dns_image *empty = hm_dns_image_new(&apex, soa_of(soa, 1), 60);
    struct hm_dns_image *image = hm_dns_image_change(empty, soa_of(soa, 2), 60, changes, 5);
    struct hm_dns_image_walk walk;
    struct hm_bytes last = {0};
    hm_dns_image_walk_begin(&walk, empty, image);
    for (size_t i = 0; i < 5; i++) {
        const struct hm_dns_image_name *next = hm_dns_image_next(image, last);
        assert_true(hm_bytes_equal(next->name, changes[i].name));
        assert_int_equal(hm_dns_image_find(image, changes[i].name) != NULL, i < 3);
        assert_true(hm_dns_image_walk_next(&walk, &pair[0], &pair[1]));
        assert_ptr_equal(pair[1], next);
        last = next->name;
    }
    assert_null(hm_dns_image_next(image, last));
    assert_false(hm_dns_image_walk_next(&walk, &pair[0], &pair[1]));
    assert_true(
        hm_bytes_equal(hm_dns_image_previous(image, changes[2].name)->name, changes[1].name));
    static const struct {
        size_t at, found, before;
    } cases[] = {{0, 4, 4}, {1, 3, 3}, {2, 4, 4}, {3, 3, 4}, {4, 4, 3}};
    for (size_t i = 0; i < 5; i++) {
        struct hm_bytes at = changes[cases[i].at].name;
        assert_true(hm_bytes_equal(hm_dns_image_hashed(image, at, false)->name,
                                   changes[cases[i].found].name));
        assert_true(hm_bytes_equal(hm_dns_image_hashed(image, at, true)->name,
                                   changes[cases[i].before].name));
    }
    changes[3].set_count = 1; /* no longer a hashed name */
    changes[4].set_count = 0;
    struct hm_dns_image *changed = hm_dns_image_change(image, soa_of(soa, 3), 60, changes, 5);
    assert_null(hm_dns_image_hashed(changed, changes[0].name, false));
    assert_non_null(hm_dns_image_find(changed, changes[3].name));
    assert_int_equal(hm_dns_image_name_count(image), 5);
    assert_int_equal(hm_dns_image_name_count(changed), 4);
    hm_dns_image_release(changed);
    hm_dns_image_release(image);
    hm_dns_image_release(empty);
}

/* One lookup finds the name, the highest delegation at or above it, and its closest existing
 * ancestor. Names below a DNAME do not exist. */
TEST(test_lookup_finds_the_name_delegation_and_closest_ancestor)
{
    static const char *const texts[] = {"z",       "a.b.z", "cut.z",   "x.cut.z", "low.x.cut.z",
                                        "cut.b.z", "old.z", "a.old.z", "ns.old.z"};
    static const struct {
        const char *name, *at, *cut, *encloser;
    } questions[] = {
        {"z", "z", "", "z"},
        {"a.b.z", "a.b.z", "", "a.b.z"},
        {"b.z", "", "", "b.z"}, /* an empty non-terminal */
        {"c.b.z", "", "", "b.z"},
        {"q.a.b.z", "", "", "a.b.z"},
        {"cu.z", "", "", "z"},
        {"cutt.z", "", "", "z"},
        {"cut.z", "cut.z", "cut.z", "cut.z"},
        {"x.cut.z", "x.cut.z", "cut.z", "x.cut.z"},
        {"a.cut.z", "", "cut.z", "cut.z"},
        {"q.low.x.cut.z", "", "cut.z", "low.x.cut.z"},
        {"q.q.cut.b.z", "", "cut.b.z", "cut.b.z"},
        {"\\000.cut.z", "", "cut.z", "cut.z"},
        {"old.z", "old.z", "", "old.z"},
        {"a.old.z", "", "", "old.z"},
        {"q.a.old.z", "", "", "old.z"},
        {"q.ns.old.z", "", "", "old.z"},
    };
    struct hm_bytes rdata = {(const uint8_t *)"", 1};
    const struct hm_dns_image_set ns = {HM_DNS_NS, 5, 1, &rdata};
    const struct hm_dns_image_set a = {HM_DNS_A, 5, 1, &rdata};
    const struct hm_dns_image_set dname = {HM_DNS_DNAME, 5, 1, &rdata};
    struct hm_dns_name all[9];
    struct hm_dns_image_name changes[9];
    uint8_t soa[22];
    for (size_t i = 0; i < 9; i++) {
        all[i] = name_of(texts[i]);
        changes[i] = (struct hm_dns_image_name){hm_dns_name_bytes(&all[i]), 1,
                                                i == 1 || i == 7 ? &a
                                                : i == 6         ? &dname
                                                                 : &ns};
    }
    struct hm_dns_image *empty = hm_dns_image_new(&all[0], soa_of(soa, 1), 60);
    struct hm_dns_image *image = hm_dns_image_change(empty, soa_of(soa, 2), 60, changes, 9);
    for (size_t i = 0; i < sizeof questions / sizeof *questions; i++) {
        struct hm_dns_image_match found;
        struct hm_dns_name name = name_of(questions[i].name);
        struct hm_dns_name encloser = name_of(questions[i].encloser);
        hm_dns_image_look_up(image, hm_dns_name_bytes(&name), &found);
        if (found.at) {
            assert_ptr_equal(found.at, hm_dns_image_find(image, hm_dns_name_bytes(&name)));
        }
        assert_int_equal(found.at != NULL, *questions[i].at != 0);
        assert_true(hm_bytes_equal(found.encloser, hm_dns_name_bytes(&encloser)));
        assert_int_equal(found.cut != NULL, *questions[i].cut != 0);
        if (found.cut) {
            struct hm_dns_name cut = name_of(questions[i].cut);
            assert_true(hm_bytes_equal(found.cut->name, hm_dns_name_bytes(&cut)));
        }
    }
    struct hm_dns_image_match none;
    hm_dns_image_look_up(empty, changes[1].name, &none);
    assert_true(!none.at && !none.cut && hm_bytes_equal(none.encloser, changes[0].name));
    hm_dns_image_release(image);
    hm_dns_image_release(empty);
}

/* If a name changes several times before the next image is built, the last change wins. */
TEST(test_the_last_of_several_changes_of_a_name_wins)
{
    struct hm_dns_name apex = name_of("z");
    struct hm_dns_name both[] = {name_of("a.z"), name_of("b.z")};
    struct hm_bytes rdata = {(const uint8_t *)"data", 4};
    struct hm_dns_image_set set = {.ttl = 5, .count = 1, .rdata = &rdata};
    struct hm_dns_image_set sets[3] = {set, set, set};
    struct hm_dns_image_name changes[5];
    uint8_t soa[22];
    for (size_t i = 0; i < 3; i++) {
        sets[i].type = (uint16_t)(1 + i);
        changes[i] = (struct hm_dns_image_name){hm_dns_name_bytes(&both[0]), i != 1, &sets[i]};
    }
    changes[3] = (struct hm_dns_image_name){hm_dns_name_bytes(&both[1]), 1, sets};
    changes[4] = (struct hm_dns_image_name){hm_dns_name_bytes(&both[1]), 0, NULL};
    struct hm_dns_image *empty = hm_dns_image_new(&apex, soa_of(soa, 1), 60);
    struct hm_dns_image *image = hm_dns_image_change(empty, soa_of(soa, 2), 60, changes, 5);
    assert_int_equal(hm_dns_image_find(image, changes[0].name)->sets[0].type, 3);
    assert_null(hm_dns_image_find(image, changes[3].name));
    assert_int_equal(hm_dns_image_name_count(image), 1);
    hm_dns_image_release(image);
    hm_dns_image_release(empty);
}
