/* Registers the doctor checks and setup steps for DNS. */
#include "modules/commands/dns_admin/admin.h"

#include "modules/lib/hooks/extension.h"

static const struct hm_doctor_check checks[] = {
    {"dns-port", hm_check_dns_port, .runs_before = "process"},
    {"dns-signatures", hm_check_signatures, .runs_before = "releases"},
    {"dns-zones", hm_check_zones, .runs_before = "releases"},
    {"dns-transfers", hm_check_transfers, .runs_before = "releases"},
    {"dns-parent", hm_check_parent_zones, .runs_before = "releases"},
    {"resolver", hm_check_resolver, .runs_before = "services"},
    {0},
};

static const struct hm_setup_step steps[] = {
    {hm_setup_step_resolver, HM_SETUP_STAGE_CLIENTS},
    {0},
};

static const struct hm_admin_extension extension = {.checks = checks, .steps = steps};

const struct hm_admin hm_dns_admin_admin = {.abi = HM_ABI, .internal = &extension};
