/* Enables the bugs of planted.txt. In a build without planted bugs, hm_plant() is always false. */
#pragma once

#include <stdbool.h>

#ifdef HM_PLANTED
#include <string.h>

/* Defined by the simulator; NULL: nothing is planted. */
extern const char *hm_planted_bug;

static inline bool hm_plant(const char *name)
{
    return hm_planted_bug != NULL && strcmp(hm_planted_bug, name) == 0;
}
#else
#define hm_plant(name) false
#endif
