/* Tests zone history: the differences for each serial, size limits, and exchange between nodes. */
#include "core/base/memory.h"
#include "dns_processor/role/zone_images/zone_history.h"
#include "dns_processor/wire/packet.h"
#include "tests/unit/test.h"

#include <string.h>

/* Limits for one zone. */
#define STEPS_MAX 4096u
#define BYTES_MAX (8u << 20)

#define EACH 10u /* events per step, across all zones */

/* Returns the zone at `serial`, with one TXT record of `size` bytes that identifies `step`. */
static struct hm_dns_image *image_of(uint32_t serial, uint32_t step, size_t size)
{
    struct hm_dns_name apex;
    uint8_t soa[2 + HM_DNS_SOA_NUMBERS_SIZE] = {0};
    struct hm_bytes soa_bytes = {soa, sizeof soa};
    uint8_t *data = hm_alloc(size, 1);
    struct hm_bytes rdata = {data, size};
    struct hm_dns_image_set set = {HM_DNS_TXT, 5, 1, &rdata};
    assert_int_equal(hm_dns_name_parse("corp.internal", &apex), HM_OK);
    hm_dns_put32(soa + 2, serial);
    hm_dns_put32(data, step);
    struct hm_dns_image *empty = hm_dns_image_new(&apex, soa_bytes, 60);
    struct hm_dns_image *image = hm_dns_image_change(
        empty, soa_bytes, 60, &(struct hm_dns_image_name){hm_dns_name_bytes(&apex), 1, &set}, 1);
    hm_dns_image_release(empty);
    hm_free(data);
    return image;
}

static uint32_t step_of(const struct hm_dns_image *image)
{
    return hm_dns_get32(hm_dns_image_next(image, (struct hm_bytes){0})->sets[0].rdata[0].data);
}

/* Steps 0 .. count - 1, whose serials are EACH apart. */
static void fill(struct hm_dns_history *history, uint32_t first, uint32_t count, size_t size)
{
    for (uint32_t i = 0; i < count; i++) {
        struct hm_dns_image *image = image_of(first + i * EACH, i, size);
        hm_dns_history_add(history, image);
        hm_dns_image_release(image);
    }
}

/* Includes serials that wrap around after 2^32 - 1. */
TEST(test_history_finds_the_changes_since_every_serial)
{
    const uint32_t first = UINT32_MAX - 25;
    const uint32_t present = first + 4 * EACH + 3; /* only other zones have changed since step 4 */
    struct hm_dns_history history = {0};
    struct hm_dns_image *image = image_of(present, 4, 4);
    struct hm_dns_versions versions;
    fill(&history, first, 5, 4);
    for (uint32_t serial = first; serial != present; serial++) {
        uint32_t step = (serial - first) / EACH;
        assert_true(hm_dns_history_since(&history, image, serial, &versions));
        assert_int_equal(versions.count, 1 + (4 - step) + 1);
        assert_int_equal(hm_dns_image_serial(versions.images[0]), serial);
        for (uint32_t i = 0; step + i <= 4; i++) {
            assert_int_equal(step_of(versions.images[i]), step + i);
            assert_int_equal(hm_dns_image_serial(versions.images[i]),
                             i ? first + (step + i) * EACH : serial);
        }
        assert_ptr_equal(versions.images[versions.count - 1], image);
        hm_dns_versions_release(&versions);
    }
    assert_true(hm_dns_history_since(&history, image, present, &versions));
    assert_int_equal(versions.count, 1);
    hm_dns_versions_release(&versions);
    assert_false(hm_dns_history_since(&history, image, first - 1, &versions));
    assert_false(hm_dns_history_since(&history, image, present + 1, &versions));
    hm_dns_image_release(image);
    hm_dns_history_fini(&history);
}

TEST(test_history_is_bounded_in_steps_and_bytes)
{
    struct hm_dns_history history = {0};
    fill(&history, 1, STEPS_MAX + 5, 4);
    assert_int_equal(history.count, STEPS_MAX);
    assert_int_equal(step_of(history.steps[0].image), 5);
    hm_dns_history_fini(&history);
    fill(&history, 1, 200, 60000);
    assert_true(history.bytes <= BYTES_MAX);
    assert_true(history.bytes > BYTES_MAX / 2);
    assert_int_equal(step_of(history.steps[history.count - 1].image), 199);
    hm_dns_history_fini(&history);
}
