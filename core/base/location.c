#include "core/base/location.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#define EARTH_RADIUS_KM 6371.0
#define RADIANS(angle)  ((angle) * M_PI / 180)

bool hm_location_read(const char *text, struct hm_location *out)
{
    char *end;
    struct hm_location read = {.latitude = strtod(text, &end)};
    if (end == text || *end != ',') {
        return false;
    }
    text = end + 1;
    read.longitude = strtod(text, &end);
    if (end == text || *end || !(fabs(read.latitude) <= 90) || !(fabs(read.longitude) <= 180)) {
        return false;
    }
    *out = read;
    return true;
}

bool hm_location_of_tags(const struct hm_name *tags, uint32_t count, struct hm_location *out)
{
    const struct hm_name *tag =
        HM_FIND(tags, count, each, strncmp(each->text, "location=", 9) == 0);
    return tag && hm_location_read(tag->text + 9, out);
}

double hm_location_distance_km(const struct hm_location *a, const struct hm_location *b)
{
    double north = sin(RADIANS(a->latitude - b->latitude) / 2);
    double east = sin(RADIANS(a->longitude - b->longitude) / 2);
    double chord =
        north * north + cos(RADIANS(a->latitude)) * cos(RADIANS(b->latitude)) * east * east;
    return 2 * EARTH_RADIUS_KM * asin(sqrt(chord < 1 ? chord : 1));
}
