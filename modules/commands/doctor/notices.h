/* Prints the notices that the check `notices` has collected. */
#pragma once

#include "modules/lib/diagnosis/doctor.h"

#include <jansson.h>

/* Prints one paragraph for each rule that has a notice. */
void hm_doctor_print_notices(const struct hm_doctor *doctor);
/* Returns a new array with an object for each rule, site and node. */
[[nodiscard]] json_t *hm_doctor_describe_notices(const struct hm_doctor *doctor);
