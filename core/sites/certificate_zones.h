/* The zones of `hivemind https on` that apply to a site. No I/O. */
#pragma once

#include "core/base/bytes.h"

/* Returns true if the name looks like a public domain name. */
bool hm_certificate_name_is_public(struct hm_bytes site);
/* Iterates over the zones whose CA would be responsible for the site, in the order of precedence:
 * *.SITE, the site and its parents, and for a public name the empty zone. An invalid name has no
 * zones. Start with `*cursor` 0. Replaces the content of `zone`, or returns false at the end. */
bool hm_certificate_next_zone(struct hm_bytes site, size_t *cursor, struct hm_buf *zone);
