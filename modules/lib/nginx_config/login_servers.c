#include "modules/lib/nginx_config/login_servers.h"

#include <ctype.h>
#include <string.h>

static bool is_enabled(const struct hm_nginx_directive *directive)
{
    return directive && directive->word_count > 1 && strcmp(directive->words[1], "off") != 0;
}

/* Returns true if the directive with this name that a block has or inherits is enabled. */
static bool inherits_login(const struct hm_nginx_directive *block, const char *name)
{
    const struct hm_nginx_directive *found = NULL;
    for (; block && !found; block = block->parent) {
        found = hm_nginx_find_directive(block->children, name);
    }
    return is_enabled(found);
}

struct backend_locations {
    bool has_login;
    bool lacks_login;
};

static void examine_block(const struct hm_nginx_directive *block, struct backend_locations *found)
{
    static const char *const passes[] = {"proxy_pass", "grpc_pass", "fastcgi_pass", "uwsgi_pass",
                                         "scgi_pass"};
    if (hm_nginx_find_directive(block->children, "internal")) {
        return;
    }
    if (HM_FIND(passes, HM_COUNT(passes), name, hm_nginx_find_directive(block->children, *name))) {
        if (inherits_login(block, "auth_request") || inherits_login(block, "auth_basic")) {
            found->has_login = true;
        } else {
            found->lacks_login = true;
        }
    }
    EACH_DIRECTIVE(block->children, child) {
        examine_block(child, found);
    }
}

static void add_line(const char *prefix, const char *name, enum hm_login_extent extent,
                     struct hm_buf *out)
{
    hm_buf_append_text(out, prefix);
    for (; *name; name++) {
        hm_put_u8(out, (uint8_t)tolower((unsigned char)*name));
    }
    hm_buf_printf(out, " %c\n", extent);
}

static void add_names(const struct hm_nginx_directive *names, const char *generated_pattern,
                      enum hm_login_extent extent, struct hm_buf *out)
{
    for (size_t i = 1; i < names->word_count; i++) {
        const char *name = names->words[i];
        if (strstr(name, generated_pattern)) {
            add_line("", HM_LOGIN_OTHER_NAMES, extent, out);
        } else if (*name == '.') {
            add_line("", name + 1, extent, out);
            add_line("*", name, extent, out);
        } else if (*name && *name != '~') {
            add_line("", name, extent, out);
        }
    }
}

void hm_login_servers_list(const struct hm_nginx_config *config, const char *generated_pattern,
                           struct hm_buf *out)
{
    HM_LOCAL(hm_buf, lines);
    bool has_any_login = false;
    EACH_DIRECTIVE(hm_nginx_find_block(config, "http"), server) {
        struct backend_locations found = {0};
        enum hm_login_extent extent = HM_LOGIN_NONE;
        examine_block(server, &found);
        if (found.has_login) {
            extent = found.lacks_login ? HM_LOGIN_SOME_PATHS : HM_LOGIN_ALL_PATHS;
            has_any_login = true;
        } else if (!found.lacks_login) {
            continue;
        }
        EACH_DIRECTIVE(server->children, names) {
            if (strcmp(names->words[0], "server_name") == 0) {
                add_names(names, generated_pattern, extent, &lines);
            }
        }
    }
    if (has_any_login) {
        hm_buf_append_text(out, hm_buf_text(&lines));
    }
}
