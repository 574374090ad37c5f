#include "core/wire/feature.h"

#include <stddef.h>

static const struct {
    uint32_t level;
    const char *name;
} releases[] = {
    {HM_FEATURE_1_0, "1.0"}, {HM_FEATURE_1_1, "1.1"}, {HM_FEATURE_1_2, "1.2"},
    {HM_FEATURE_1_3, "1.3"}, {HM_FEATURE_2_0, "2.0"}, {HM_FEATURE_2_1, "2.1"},
    {HM_FEATURE_3_0, "3.0"}, {HM_FEATURE_3_1, "3.1"},
};
_Static_assert(HM_FEATURE_LEVEL == HM_FEATURE_3_1, "name the new release in this file");

const char *hm_feature_release(uint32_t level)
{
    for (size_t i = 0; i < sizeof releases / sizeof releases[0]; i++) {
        if (releases[i].level == level) {
            return releases[i].name;
        }
    }
    return level < HM_FEATURE_1_0 ? "0.x" : "after 3.1";
}
