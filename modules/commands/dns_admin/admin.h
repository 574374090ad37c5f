/* The doctor checks and setup steps for DNS. */
#pragma once

#include "modules/lib/diagnosis/doctor.h"
#include "modules/lib/installer/step_actions.h"

/* docs/reference/doctor.md describes each check. */
hm_doctor_run hm_check_dns_port;
hm_doctor_run hm_check_signatures;
hm_doctor_run hm_check_zones;
hm_doctor_run hm_check_transfers;
hm_doctor_run hm_check_parent_zones;
hm_doctor_run hm_check_resolver;

/* Forwards the zones from this machine's resolvers to the node or, without role dns, to the
 * cluster's DNS servers. */
int hm_setup_step_resolver(struct hm_setup_steps *steps);
