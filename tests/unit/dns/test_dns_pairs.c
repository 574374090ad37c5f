/* Tests the pair index, which maps virtual hosts to services, for example. Compares the index
 * with a plain table over many random changes. */
#include "core/base/random.h"
#include "dns_processor/answers/name_pairs.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

#define KEYS     50u
#define SERVICES 4u

static struct hm_bytes key_of(char text[16], unsigned key)
{
    snprintf(text, 16, "v%u.internal", key);
    return hm_bytes_of_text(text);
}

static struct hm_name service_of(unsigned service, const char *prefix)
{
    char text[16];
    snprintf(text, sizeof text, "%s%u", prefix, service);
    return hm_name_of(text);
}

/* Asserts that the service has exactly the virtual hosts that `owners` assigns to it, each once. */
static void expect_vhosts(const struct hm_dns_pairs *vhosts, const unsigned *owners,
                          unsigned service)
{
    struct hm_name name = service_of(service, "S");
    struct hm_bytes key;
    bool seen[KEYS] = {false};
    char text[16];
    for (uint32_t cursor = 0; hm_dns_pairs_next(vhosts, &name, &cursor, &key);) {
        unsigned number = 0;
        memcpy(text, key.data, key.size);
        text[key.size] = '\0';
        assert_int_equal(sscanf(text, "v%u.internal", &number), 1);
        assert_int_equal(owners[number], service);
        assert_false(seen[number]);
        seen[number] = true;
    }
    for (unsigned i = 0; i < KEYS; i++) {
        assert_int_equal(seen[i], owners[i] == service);
    }
}

TEST(test_random_changes_match_a_reference_model)
{
    struct hm_dns_pairs vhosts = {0};
    struct hm_random random;
    unsigned owners[KEYS] = {0}; /* 0: no owner */
    hm_random_init(&random, 1);
    for (int step = 0; step < 5000; step++) {
        char text[16];
        unsigned key = (unsigned)hm_random_below(&random, KEYS);
        unsigned service = (unsigned)hm_random_below(&random, SERVICES + 1);
        struct hm_name name = service_of(service, "s");
        owners[key] = service;
        struct hm_name before;
        (void)hm_dns_pairs_take(&vhosts, key_of(text, key), &before);
        if (service) {
            assert_true(hm_dns_pairs_add(&vhosts, key_of(text, key), &name));
            assert_false(hm_dns_pairs_add(&vhosts, key_of(text, key), &name));
        }
        expect_vhosts(&vhosts, owners, 1 + (unsigned)step % SERVICES);
    }
    assert_in_range(vhosts.count, 1, KEYS); /* free slots are reused */
    hm_dns_pairs_fini(&vhosts);
}
