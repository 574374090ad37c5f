#include "dns_processor/role/zone_images/zone_history.h"

#include "core/base/memory.h"
#include "dns_processor/wire/packet.h"

#include <string.h>

/* Limits for one zone; the oldest steps are dropped first. */
#define STEPS_MAX 4096u
#define BYTES_MAX (8u << 20)

/* Size of an image without the parts that it shares with its neighbors. */
#define STEP_BYTES 1024u

#define SOA_MAX (2 * HM_DNS_NAME_MAX + 20)

static size_t count_bytes(const struct hm_dns_image_name *name)
{
    size_t bytes = name ? name->name.size : 0;
    for (uint32_t i = 0; name && i < name->set_count; i++) {
        bytes += HM_SUM(name->sets[i].rdata, name->sets[i].count, one, sizeof *one + one->size);
    }
    return bytes;
}

static size_t count_difference(const struct hm_dns_image *before, const struct hm_dns_image *after)
{
    struct hm_dns_image_walk walk;
    const struct hm_dns_image_name *old, *now;
    size_t bytes = STEP_BYTES;
    hm_dns_image_walk_begin(&walk, before, after);
    while (hm_dns_image_walk_next(&walk, &old, &now)) {
        bytes += count_bytes(old) + count_bytes(now);
    }
    return bytes;
}

static void drop_oldest(struct hm_dns_history *history)
{
    hm_dns_image_release(history->steps[0].image);
    HM_REMOVE(history->steps, history->count, 0, 1);
    history->bytes -= history->steps[0].bytes;
    history->steps[0].bytes = 0; /* there is no previous step any more */
}

void hm_dns_history_add(struct hm_dns_history *history, const struct hm_dns_image *image)
{
    if (history->count &&
        hm_dns_serial_before(hm_dns_image_serial(image),
                             hm_dns_image_serial(history->steps[history->count - 1].image))) {
        hm_dns_history_fini(history); /* the serial decreased, so serials may repeat */
    }
    size_t bytes =
        history->count ? count_difference(history->steps[history->count - 1].image, image) : 0;
    HM_APPEND(history->steps, history->count) =
        (struct hm_dns_step){hm_dns_image_hold(image), bytes};
    history->bytes += bytes;
    while (history->count > 1 && (history->count > STEPS_MAX || history->bytes > BYTES_MAX)) {
        drop_oldest(history);
    }
}

void hm_dns_history_fini(struct hm_dns_history *history)
{
    HM_FREE_ALL(history->steps, history->count, step, hm_dns_image_release(step->image));
    *history = (struct hm_dns_history){0};
}

/* Finds the last step whose serial is not higher than `serial`: its records are those at `serial`.
 * Returns `count` if there is none. */
static size_t find_step(const struct hm_dns_history *history, uint32_t serial)
{
    size_t at = history->count;
    while (at > 0 &&
           hm_dns_serial_before(serial, hm_dns_image_serial(history->steps[at - 1].image))) {
        at--;
    }
    return at > 0 ? at - 1 : history->count;
}

/* Copies an image with another serial, whose records are the same because only other zones have
 * changed. */
static struct hm_dns_image *copy_with_serial(const struct hm_dns_image *image, uint32_t serial)
{
    uint8_t rdata[SOA_MAX];
    uint32_t ttl;
    struct hm_bytes soa = hm_dns_image_soa(image, &ttl);
    HM_ASSERT(soa.size <= sizeof rdata);
    memcpy(rdata, soa.data, soa.size);
    hm_dns_put32(rdata + soa.size - HM_DNS_SOA_NUMBERS_SIZE, serial);
    return hm_dns_image_change(image, (struct hm_bytes){rdata, soa.size}, ttl, NULL, 0);
}

bool hm_dns_history_since(const struct hm_dns_history *history, struct hm_dns_image *present,
                          uint32_t serial, struct hm_dns_versions *out)
{
    uint32_t last = hm_dns_image_serial(present);
    size_t at = find_step(history, serial);
    if (at == history->count || hm_dns_serial_before(last, serial)) {
        return false;
    }
    out->images = hm_alloc(history->count - at + 1, sizeof(struct hm_dns_image *));
    out->count = 0;
    if (serial != last) {
        out->images[out->count++] = copy_with_serial(history->steps[at].image, serial);
    }
    for (at++; at < history->count && hm_dns_image_serial(history->steps[at].image) != last; at++) {
        out->images[out->count++] = hm_dns_image_hold(history->steps[at].image);
    }
    out->images[out->count++] = hm_dns_image_hold(present);
    return true;
}

void hm_dns_versions_release(struct hm_dns_versions *versions)
{
    HM_FREE_ALL(versions->images, versions->count, image, hm_dns_image_release(*image));
    *versions = (struct hm_dns_versions){0};
}
