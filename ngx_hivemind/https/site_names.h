/* The parts of a site's name that decide which certificate serves the site. */
#pragma once

#include <hivemind/base.h>

#include <string.h>

/* Returns the name without its first label. */
static inline struct hm_bytes hm_parent_domain(struct hm_bytes site)
{
    const uint8_t *dot = memchr(site.data, '.', site.size);
    size_t before = dot ? (size_t)(dot + 1 - site.data) : site.size;
    return (struct hm_bytes){site.data + before, site.size - before};
}

static inline bool hm_is_wildcard(struct hm_bytes site)
{
    return hm_bytes_has_prefix(site, hm_bytes_of_text("*."));
}
