/* Checks that this machine's nginx can write its request log. */
#include "core/base/search.h"
#include "modules/commands/nginx/admin.h"
#include "modules/lib/installed_software/nginx_install.h"
#include "ngx_hivemind/protocol/request_log.h"

#include <string.h>

void hm_check_nginx_request_log(struct hm_doctor *doctor)
{
    HM_AUTO(hm_doctor_fini) struct hm_doctor node = {.options = doctor->options};
    node.answers = hm_control_find_nginx(&node.client);
    hm_doctor_query_status(&node);
    const char *code = hm_doctor_status_field(&node, HM_REQUEST_LOG_STATUS_FIELD);
    if (code == nullptr) { /* with --socket, the examined node can be the nginx node itself */
        code = hm_doctor_status_field(doctor, HM_REQUEST_LOG_STATUS_FIELD);
    }
    auto fault = HM_FIND(hm_request_log_faults, HM_REQUEST_LOG_FAULT_COUNT, row,
                         code && row->code && strcmp(row->code, code) == 0);
    if (fault == nullptr) {
        return;
    }
    hm_doctor_problem(doctor, "nginx has stopped its request log, because %s", fault->cause);
    struct hm_nginx_install nginx;
    if (hm_nginx_find(&nginx) && *nginx.error_log) {
        hm_doctor_fix(doctor, "grep 'request log' %s | tail -n 1  # names the file",
                      nginx.error_log);
    }
    hm_doctor_fix_composed(doctor, "# %s", fault->remedy);
}
