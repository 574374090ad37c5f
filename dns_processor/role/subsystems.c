#include "dns_processor/role/subsystems.h"

#define PART(name) &hm_dns_part_##name,
const struct hm_dns_subsystem *const hm_dns_subsystems[] = {
#include "dns_processor/role/subsystems.def"
    NULL,
};
