/* The doctor checks and setup steps for nginx. */
#pragma once

#include "modules/lib/diagnosis/doctor.h"
#include "modules/lib/installer/step_actions.h"

/* docs/reference/doctor.md describes each check. */
hm_doctor_run hm_check_nginx_module;
hm_doctor_run hm_check_nginx_configuration;
hm_doctor_run hm_check_nginx_running;
hm_doctor_run hm_check_nginx_loaded;
hm_doctor_run hm_check_nginx_connections;
hm_doctor_run hm_check_nginx_request_log;
hm_doctor_run hm_check_nginx_files;
hm_doctor_run hm_check_nginx_blocks;
hm_doctor_run hm_check_nginx_logins;
hm_doctor_run hm_check_nginx_proxies;
hm_doctor_run hm_check_certificates;
hm_doctor_run hm_check_private_ca;
hm_doctor_run hm_check_site_declarations;
hm_doctor_run hm_check_exposed_backends;

/* Checks that nginx's port is free and that nginx.conf includes the generated files, but only on a
 * new machine: an existing node does not depend on nginx. */
int hm_setup_step_nginx_preflight(struct hm_setup_steps *steps);
/* Configures and starts nginx. */
int hm_setup_step_nginx(struct hm_setup_steps *steps);
