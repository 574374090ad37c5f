#include "core/sites/certificate_zones.h"

#include "core/base/ids.h"
#include "core/conf/networks.h"

#include <string.h>

bool hm_certificate_name_is_public(struct hm_bytes site)
{
    return memchr(site.data, '.', site.size) && !hm_networks_is_private_name(site);
}

/* After the first call, `*cursor` is one more than the position of the next zone in the site. */
bool hm_certificate_next_zone(struct hm_bytes site, size_t *cursor, struct hm_buf *zone)
{
    hm_buf_clear(zone);
    if (*cursor == 0) {
        if (!hm_name_is_vhost(site)) {
            return false;
        }
        *cursor = 1;
        if (site.data[0] != '*') {
            hm_buf_printf(zone, "*.%.*s", HM_TEXT(site));
            return true;
        }
    }
    const size_t start = *cursor - 1;
    if (start >= site.size) {
        (*cursor)++;
        return start == site.size && hm_certificate_name_is_public(site);
    }
    const uint8_t *dot = memchr(site.data + start, '.', site.size - start);
    *cursor = 1 + (dot ? (size_t)(dot + 1 - site.data) : site.size);
    hm_buf_append(zone, site.data + start, site.size - start);
    return true;
}
