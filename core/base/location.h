/* Geographic coordinates, as used in host tags and client requests. */
#pragma once

#include "core/base/ids.h"

struct hm_location {
    double latitude; /* degrees */
    double longitude;
};

/* Parses "59.33,18.06", in degrees with north and east positive. Returns false, and leaves `out`
 * unchanged, if the text is invalid. */
bool hm_location_read(const char *text, struct hm_location *out);
/* Parses a host's tag "location=59.33,18.06". Returns false if there is no such tag. */
bool hm_location_of_tags(const struct hm_name *tags, uint32_t count, struct hm_location *out);
/* Returns the great-circle distance in kilometres (haversine formula). */
double hm_location_distance_km(const struct hm_location *a, const struct hm_location *b);
