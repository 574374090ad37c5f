/* The suites of the simulator: the core's suite, and one for each module that has simulations. */
#include "tests/sim/run.h"
#include "tests/sim/suite_list.h" /* SIM_SUITE_LIST, which the build generates */

#include <string.h>

static const struct sim_suite core_suite = {sim_core_kinds, sim_core_scenarios, sim_core_bugs};

#define SUITE(name) extern const struct sim_suite sim_##name##_suite;
SIM_SUITE_LIST
#undef SUITE

#define SUITE(name) &sim_##name##_suite,
const struct sim_suite *const sim_suites[] = {&core_suite, SIM_SUITE_LIST NULL};

static const struct sim_kind *entry_at(size_t index, bool is_scenario)
{
    for (const struct sim_suite *const *suite = sim_suites; *suite; suite++) {
        const struct sim_kind *entry = is_scenario ? (*suite)->scenarios : (*suite)->kinds;
        for (; entry && entry->name; entry++) {
            if (index-- == 0) {
                return entry;
            }
        }
    }
    return NULL;
}

static const struct sim_kind *find_entry(const char *name, bool is_scenario)
{
    for (size_t i = 0;; i++) {
        const struct sim_kind *entry = entry_at(i, is_scenario);
        if (!entry || strcmp(entry->name, name) == 0) {
            return entry;
        }
    }
}

const struct sim_kind *sim_kind_at(size_t index)
{
    return entry_at(index, false);
}

const struct sim_kind *sim_scenario_at(size_t index)
{
    return entry_at(index, true);
}

const struct sim_kind *sim_kind_find(const char *name)
{
    return find_entry(name, false);
}

const struct sim_kind *sim_scenario_find(const char *name)
{
    return find_entry(name, true);
}
