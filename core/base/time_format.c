/* Formats timestamps in UTC. */
#include "core/base/ids.h"

#include <stdio.h>
#include <time.h>

const char *hm_time_format(uint64_t wall_ms, char text[HM_TIME_TEXT_BYTES])
{
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm parts;
    gmtime_r(&seconds, &parts);
    size_t size = strftime(text, HM_TIME_TEXT_BYTES, "%Y-%m-%dT%H:%M:%S", &parts);
    snprintf(text + size, HM_TIME_TEXT_BYTES - size, ".%03uZ", (unsigned)(wall_ms % 1000));
    return text;
}
