#include "modules/commands/nginx/blocks/application_check.h"

#include "modules/commands/nginx/blocks/block_port.h"
#include "modules/commands/nginx/blocks/php_block.h"
#include "modules/lib/definitions/block_settings.h"

void hm_check_block_application(struct hm_doctor *doctor, const struct hm_block_definition *block,
                                const char *probe_path)
{
    struct hm_nginx_install nginx;
    if (!hm_block_definition_socket(block) || !hm_nginx_find(&nginx)) {
        return;
    }
    /* Other checks report a stopped nginx, and a file that differs from its definition. */
    const enum hm_block_state state = hm_block_port_probe(block->port, probe_path);
    HM_LOCAL(hm_buf, why);
    if (state != HM_BLOCK_ABSENT && hm_block_port_find_fault(block, state, nginx.user, &why)) {
        hm_doctor_problem(doctor, "service %s on port %u is not ready: %s", block->service.text,
                          block->port, hm_buf_text(&why));
    }
    HM_LOCAL(hm_buf, link);
    if (block->php_socket && hm_php_block_has_inner_link(block, &link)) {
        hm_doctor_note(doctor, "service %s: %s", block->service.text, hm_buf_text(&link));
    }
}
