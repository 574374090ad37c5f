/* Checks that every nginx can enforce the logins of the site file, and finds local logins. */
#include "modules/commands/nginx/admin.h"

#include "core/wire/setting_review.h"
#include "modules/lib/installed_software/nginx_install.h"
#include "ngx_hivemind/config_reader/config_tree.h"
#include "ngx_hivemind/protocol/local_config.h"

#include <hivemind/sites.h>

#include <string.h>

/* Returns the reply, or an empty text after a failure. */
static struct hm_bytes query_role(struct hm_doctor *doctor, const char *role, uint32_t number)
{
    const struct hm_message query = HM_MSG(role_call, .role = hm_name_of(role), .number = number,
                                           .timeout_ms = hm_doctor_role_timeout_ms(doctor));
    struct hm_message reply;
    if (!doctor->answers || !hm_doctor_query(doctor, &query, HM_MSG_answer, &reply)) {
        return (struct hm_bytes){0};
    }
    return reply.answer.data;
}

static void check_login_locations(struct hm_doctor *doctor)
{
    struct hm_bytes lines = query_role(doctor, "control", HM_LOGIN_LOCATIONS_REQUEST);
    for (struct hm_bytes line; hm_text_line(&lines, &line);) {
        struct hm_bytes node = hm_text_word(&line);
        hm_doctor_problem(doctor,
                          "%.*s returns status 502 for sites with a login: its `server` block in"
                          "%.*s has no `location = " HM_NGINX_LOGIN_LOCATION "`",
                          HM_TEXT(node), HM_TEXT(line));
        hm_doctor_fix(doctor, "hivemind help login  # update the nginx configuration of that node");
    }
}

static void note_warnings(struct hm_doctor *doctor, const char *role, uint32_t number)
{
    struct hm_bytes lines = query_role(doctor, role, number);
    for (struct hm_bytes line; hm_text_line(&lines, &line);) {
        hm_doctor_note(doctor, "%.*s", HM_TEXT(line));
    }
}

/* Returns the first enabled `auth_request` in a list of directives or in their blocks, or NULL. */
static const struct hm_nginx_directive *find_auth_request(const struct hm_nginx_directive *first)
{
    EACH_DIRECTIVE(first, directive) {
        if (strcmp(directive->words[0], "auth_request") == 0 && directive->word_count > 1 &&
            strcmp(directive->words[1], "off") != 0) {
            return directive;
        }
        const struct hm_nginx_directive *inner = find_auth_request(directive->children);
        if (inner) {
            return inner;
        }
    }
    return NULL;
}

static void note_local_logins(struct hm_doctor *doctor, const struct hm_nginx_directive *http)
{
    EACH_DIRECTIVE(http, server) {
        const struct hm_nginx_directive *login = find_auth_request(server->children);
        const struct hm_nginx_directive *names =
            hm_nginx_find_directive(server->children, "server_name");
        if (login) {
            hm_doctor_note(doctor,
                           "the server %s has `auth_request` in %s:%u, which other names, routes "
                           "and nginx nodes bypass. Use the key `login` of the site file instead; "
                           "see `hivemind help login`",
                           names && names->word_count > 1 ? names->words[1] : "without a name",
                           login->file, login->line);
        }
    }
}

void hm_check_nginx_logins(struct hm_doctor *doctor)
{
    check_login_locations(doctor);
    note_warnings(doctor, HM_NGINX_ROLE, HM_HIDDEN_SITES_REQUEST);
    note_warnings(doctor, "control", HM_UNENCRYPTED_PASSWORDS_REQUEST);
    struct hm_nginx_install nginx;
    HM_LOCAL(hm_nginx_config, config);
    if (hm_nginx_find(&nginx) && nginx.is_member) {
        hm_nginx_config_read(nginx.conf, &config);
        note_local_logins(doctor, hm_nginx_find_block(&config, "http"));
    }
}
