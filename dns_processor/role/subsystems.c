#include "dns_processor/role/subsystems.h"

#define SUBSYSTEM(name) &hm_dns_subsystem_##name,
const struct hm_dns_subsystem *const hm_dns_subsystems[] = {
#include "dns_processor/role/subsystems.def"
    NULL,
};
