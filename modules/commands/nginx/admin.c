/* Registers the doctor checks and setup steps for nginx. */
#include "modules/commands/nginx/admin.h"

#include "modules/lib/hooks/extension.h"

static const struct hm_doctor_check checks[] = {
    {"nginx-module", hm_check_nginx_module, .runs_before = "resolver"},
    {"nginx-configuration", hm_check_nginx_configuration, .runs_before = "resolver"},
    {"nginx-process", hm_check_nginx_running, .runs_before = "resolver"},
    {"nginx-restart", hm_check_nginx_loaded, .runs_before = "resolver"},
    {"nginx-connections", hm_check_nginx_connections, .runs_before = "resolver"},
    {"nginx-request-log", hm_check_nginx_request_log, .runs_before = "resolver"},
    {"nginx-files", hm_check_nginx_files, .runs_before = "resolver"},
    {"nginx-blocks", hm_check_nginx_blocks, .runs_before = "resolver"},
    {"nginx-logins", hm_check_nginx_logins, .runs_before = "resolver"},
    {"nginx-proxies", hm_check_nginx_proxies, .runs_before = "resolver"},
    {"certificates", hm_check_certificates, .runs_before = "backups"},
    {"private-ca", hm_check_private_ca, .runs_before = "backups"},
    {"site-declarations", hm_check_site_declarations, .runs_before = "backups"},
    {"exposed-backends", hm_check_exposed_backends, .runs_before = "backups"},
    {0},
};

static const struct hm_setup_step steps[] = {
    {hm_setup_step_nginx_preflight, HM_SETUP_STAGE_PREFLIGHT},
    {hm_setup_step_nginx, HM_SETUP_STAGE_SERVERS},
    {0},
};

static const struct hm_admin_extension extension = {.checks = checks, .steps = steps};

const struct hm_admin hm_nginx_admin = {.abi = HM_ABI, .internal = &extension};
