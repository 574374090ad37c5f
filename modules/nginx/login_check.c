/* Checks that no location drops the headers that protect a login. nginx inherits the
 * `proxy_set_header` directives of a block only if the inner block has none, so one such directive
 * lets clients forge the identity that `auth_request` should supply. */
#include "modules/nginx/admin.h"

#include "core/wire/setting_review.h"
#include "modules/lib/installed_software/nginx_install.h"
#include "modules/lib/nginx_config/config_tree.h"

#include <hivemind/sites.h>

#include <string.h>
#include <strings.h>

static const struct protocol {
    const char *pass;
    const char *set_header;
} protocols[] = {{"proxy_pass", "proxy_set_header"}, {"grpc_pass", "grpc_set_header"}};

static bool is_directive(const struct hm_nginx_directive *directive, const char *name,
                         size_t argument_count)
{
    return strcmp(directive->words[0], name) == 0 && directive->word_count > argument_count;
}

/* Returns the first directive with this name in the innermost block that has one, or NULL. */
static const struct hm_nginx_directive *find_inherited(const struct hm_nginx_directive *block,
                                                       const char *name)
{
    const struct hm_nginx_directive *found = NULL;
    for (; block && !found; block = block->parent) {
        found = hm_nginx_find_directive(block->children, name);
    }
    return found;
}

/* Returns true if a directive of the list has this name and first argument, ignoring case. */
static bool has_directive(const struct hm_nginx_directive *first, const char *name,
                          const char *argument)
{
    EACH_DIRECTIVE(first, directive) {
        if (is_directive(directive, name, 1) && strcasecmp(directive->words[1], argument) == 0) {
            return true;
        }
    }
    return false;
}

/* ---- upstreams ---- */

static struct hm_bytes read_upstream_name(const struct hm_nginx_directive *pass)
{
    const char *url = pass->words[pass->word_count - 1];
    const char *name = strstr(url, "://") ? strstr(url, "://") + strlen("://") : url;
    return (struct hm_bytes){(const uint8_t *)name, strcspn(name, "/$")};
}

static bool is_cluster_upstream(const struct hm_nginx_directive *pass)
{
    EACH_DIRECTIVE(find_inherited(pass, "upstream"), upstream) {
        if (is_directive(upstream, "upstream", 1) &&
            hm_text_is(read_upstream_name(pass), upstream->words[1])) {
            return hm_nginx_find_directive(upstream->children, "hivemind") != NULL;
        }
    }
    return false;
}

/* Returns true if `pass` proxies to the server that the `auth_request` directive queries. */
static bool is_authentication_server(const struct hm_nginx_directive *pass,
                                     const struct hm_nginx_directive *login)
{
    for (const struct hm_nginx_directive *block = pass->parent; block; block = block->parent) {
        EACH_DIRECTIVE(block->children, location) {
            if (is_directive(location, "location", 1) &&
                strcmp(location->words[location->word_count - 1], login->words[1]) == 0) {
                const struct hm_nginx_directive *query =
                    hm_nginx_find_directive(location->children, "proxy_pass");
                return query && hm_bytes_equal(read_upstream_name(query), read_upstream_name(pass));
            }
        }
    }
    return false;
}

/* ---- headers ---- */

/* Returns true if the directive removes a client's header, or sets a header from the response of
 * the authentication server. */
static bool is_protective(const struct hm_nginx_directive *header,
                          const struct hm_nginx_directive *pass)
{
    if (!HM_FIND(protocols, HM_COUNT(protocols), protocol,
                 is_directive(header, protocol->set_header, 2))) {
        return false;
    }
    if (*header->words[2] == '\0') {
        return strcasecmp(header->words[1], "Connection") != 0;
    }
    return has_directive(find_inherited(pass, "auth_request_set"), "auth_request_set",
                         header->words[2]);
}

/* Returns a protective directive of a block with a login that does not apply to `pass`, or NULL. */
static const struct hm_nginx_directive *find_lost_header(const struct hm_nginx_directive *pass,
                                                         const struct protocol *protocol)
{
    const struct hm_nginx_directive *effective = find_inherited(pass, protocol->set_header);
    for (const struct hm_nginx_directive *block = pass->parent; block; block = block->parent) {
        const struct hm_nginx_directive *login = find_inherited(block, "auth_request");
        if (!login || login->word_count < 2 || strcmp(login->words[1], "off") == 0 ||
            is_authentication_server(pass, login)) {
            continue;
        }
        EACH_DIRECTIVE(block->children, header) {
            if (is_protective(header, pass) &&
                !has_directive(effective, protocol->set_header, header->words[1])) {
                return header;
            }
        }
    }
    return NULL;
}

static void check_pass(struct hm_doctor *doctor, const struct hm_nginx_directive *pass,
                       const struct protocol *protocol)
{
    const struct hm_nginx_directive *lost = find_lost_header(pass, protocol);
    if (!lost || !is_cluster_upstream(pass)) {
        return;
    }
    const struct hm_nginx_directive *effective = find_inherited(pass, protocol->set_header);
    const struct hm_nginx_directive *cause = effective ? effective : pass;
    hm_doctor_problem(doctor,
                      "clients can forge the header %s: `%s` in %s:%u disables the `%s` "
                      "directives that protect the login in %s:%u",
                      lost->words[1], cause->words[0], cause->file, cause->line, lost->words[0],
                      lost->file, lost->line);
    hm_doctor_fix(doctor, "${EDITOR:-vi} +%u %s  # repeat all headers of the login with %s",
                  cause->line, cause->file, protocol->set_header);
    hm_doctor_fix(doctor, "nginx -t && nginx -s reload");
}

static void check_directives(struct hm_doctor *doctor, const struct hm_nginx_directive *first)
{
    EACH_DIRECTIVE(first, directive) {
        HM_EACH(protocols, HM_COUNT(protocols), protocol) {
            if (is_directive(directive, protocol->pass, 1)) {
                check_pass(doctor, directive, protocol);
            }
        }
        check_directives(doctor, directive->children);
    }
}

/* A second name without a login can be intended, so a bypass is only a note. */
static void note_bypasses(struct hm_doctor *doctor)
{
    const struct hm_message query =
        HM_MSG(role_call, .role = hm_name_of(HM_NGINX_ROLE), .number = HM_LOGIN_REVIEW_REQUEST,
               .timeout_ms = hm_doctor_role_timeout_ms(doctor));
    struct hm_message reply;
    if (!doctor->answers || !hm_doctor_query(doctor, &query, HM_MSG_answer, &reply)) {
        return;
    }
    for (struct hm_bytes line; hm_text_line(&reply.answer.data, &line);) {
        hm_doctor_note(doctor, "%.*s", HM_TEXT(line));
    }
}

void hm_check_nginx_logins(struct hm_doctor *doctor)
{
    note_bypasses(doctor);
    struct hm_nginx_install nginx;
    HM_LOCAL(hm_nginx_config, config);
    if (hm_nginx_find(&nginx) && nginx.is_member) {
        hm_nginx_config_read(nginx.conf, &config);
        check_directives(doctor, hm_nginx_find_block(&config, "http"));
    }
}
