/* Finds a `set_real_ip_from` that trusts every client. */
#include "modules/commands/nginx/admin.h"

#include "modules/lib/installed_software/nginx_install.h"
#include "ngx_hivemind/config_reader/config_tree.h"

#include <string.h>

static bool trusts_everyone(const struct hm_nginx_directive *directive)
{
    if (directive->word_count != 2 || strcmp(directive->words[0], "set_real_ip_from") != 0) {
        return false;
    }
    const char *bits = strchr(directive->words[1], '/');
    return bits && bits[1] && bits[1 + strspn(bits + 1, "0")] == '\0';
}

/* A note and not a finding, because a firewall may admit only the proxy. */
static void note_open_lists(struct hm_doctor *doctor, const struct hm_nginx_directive *first)
{
    EACH_DIRECTIVE(first, directive) {
        if (trusts_everyone(directive)) {
            hm_doctor_note(doctor,
                           "`set_real_ip_from %s` in %s:%u lets every client that reaches nginx "
                           "choose its address, which opens every allowlist. List only the "
                           "networks of your proxy",
                           directive->words[1], directive->file, directive->line);
        }
        note_open_lists(doctor, directive->children);
    }
}

void hm_check_nginx_proxies(struct hm_doctor *doctor)
{
    struct hm_nginx_install nginx;
    HM_LOCAL(hm_nginx_config, config);
    if (hm_nginx_find(&nginx) && nginx.is_member) {
        hm_nginx_config_read(nginx.conf, &config);
        note_open_lists(doctor, config.first);
    }
}
