/* Geographic coordinates, as used in host tags and client requests. */
#pragma once

#include "core/base/ids.h"

/* Parses "59.33,18.06", in degrees with north and east positive. Returns false, and leaves `out`
 * unchanged, if the text is invalid. */
bool hm_location_read(const char *text, struct hm_location *out);
