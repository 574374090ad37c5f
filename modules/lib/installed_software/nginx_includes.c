#include "modules/lib/installed_software/nginx_includes.h"

#include "ngx_hivemind/config_reader/config_tree.h"

#include <glob.h>
#include <string.h>

/* The suggested patterns match no unrelated file that is left in these directories, and nginx still
 * starts after the generated files are deleted. */
#define NODE_PATTERN         "/modules-enabled/*hivemind*.conf"
#define SITES_PATTERN        "/conf.d/*.conf"
#define NARROW_SITES_PATTERN "/conf.d/hivemind*.conf"

/* Appends the position for the node's file. That file may load the module, and nginx accepts
 * `load_module` only before the first of these blocks. */
static void describe_node_position(const struct hm_nginx_install *nginx,
                                   const struct hm_nginx_config *config, struct hm_buf *out)
{
    static const char *const blocks[] = {"events", "http", "stream", "mail"};
    EACH_DIRECTIVE(config->first, block) {
        if (HM_FIND(blocks, HM_COUNT(blocks), name, strcmp(*name, block->words[0]) == 0)) {
            hm_buf_printf(out,
                          "in %s directly before the `%s` block (line %u), after any `load_module` "
                          "lines",
                          block->file, block->words[0], block->line);
            return;
        }
    }
    hm_buf_printf(out, "at the end of %s", nginx->conf);
}

static bool is_in_http(const struct hm_nginx_directive *include)
{
    return include->parent && !include->parent->parent &&
           strcmp(include->parent->words[0], "http") == 0;
}

static void report_context(const struct hm_nginx_directive *include, const char *file,
                           const char *context, struct hm_buf *out)
{
    hm_buf_printf(out,
                  "\nThe `include` in %s:%u would read %s, which belongs %s. Change the pattern so "
                  "that it does not match that file",
                  include->file, include->line, file, context);
}

static bool has_unrelated_sites(const struct hm_nginx_files *files)
{
    HM_LOCAL(hm_buf, pattern);
    HM_AUTO(globfree) glob_t found = {0};
    hm_buf_printf(&pattern, "%s" SITES_PATTERN, files->directory);
    return glob(hm_buf_text(&pattern), 0, NULL, &found) == 0 &&
           (found.gl_pathc > 1 || strcmp(found.gl_pathv[0], files->sites) != 0);
}

/* Prefers the whole directory, because the manual puts servers with access rules there. */
static void suggest_sites_include(const struct hm_nginx_install *nginx,
                                  const struct hm_nginx_directive *http, struct hm_buf *out)
{
    const char *directory = nginx->files.directory;
    bool is_narrow = has_unrelated_sites(&nginx->files);
    const char *pattern = is_narrow ? NARROW_SITES_PATTERN : SITES_PATTERN;
    if (http) {
        hm_buf_printf(out,
                      "\nAdd this line in %s at the end of the `http` block, which begins in line "
                      "%u:\n  include %s%s;",
                      http->file, http->line, directory, pattern);
    } else {
        hm_buf_printf(out, "\nAdd this line at the end of %s:\n  http { include %s%s; }",
                      nginx->conf, directory, pattern);
    }
    if (is_narrow) {
        hm_buf_append_text(out, "\nThis pattern skips the other files in conf.d. Give new files "
                                "there names that begin with `hivemind-`.");
    }
}

bool hm_nginx_check_includes(const struct hm_nginx_install *nginx, struct hm_buf *out)
{
    HM_LOCAL(hm_nginx_config, config);
    const struct hm_nginx_files *files = &nginx->files;
    size_t before = out->size;
    hm_nginx_config_read(nginx->conf, &config);
    const struct hm_nginx_directive *node = hm_nginx_find_include(&config, files->node);
    const struct hm_nginx_directive *sites = hm_nginx_find_include(&config, files->sites);
    const struct hm_nginx_directive *http = hm_nginx_find_directive(config.first, "http");
    /* The later position comes first, so that the first edit does not change a line number. */
    if (sites && !is_in_http(sites)) {
        report_context(sites, files->sites, "directly in the `http` block", out);
    } else if (!sites) {
        suggest_sites_include(nginx, http, out);
    }
    if (node && node->parent) {
        report_context(node, files->node, "outside of all blocks", out);
    } else if (!node) {
        hm_buf_append_text(out, "\nAdd this line ");
        describe_node_position(nginx, &config, out);
        hm_buf_printf(out, ":\n  include %s" NODE_PATTERN ";", files->directory);
    }
    return out->size == before;
}

bool hm_nginx_explain_order(const struct hm_nginx_install *nginx, const char *reason,
                            struct hm_buf *out)
{
    HM_LOCAL(hm_nginx_config, config);
    hm_nginx_config_read(nginx->conf, &config);
    const struct hm_nginx_directive *http = hm_nginx_find_directive(config.first, "http");
    /* The first `map` block fixes the hash sizes, and the generated file has such a block. */
    if (http && strstr(reason, "\"map_hash_") && strstr(reason, "directive is duplicate")) {
        hm_buf_printf(out,
                      "nginx accepts the `map_hash_*` directives only once, and only before the "
                      "first `map`. Move them to the start of the `http` block in %s:%u",
                      http->file, http->line);
        return true;
    }
    const struct hm_nginx_directive *include = hm_nginx_find_include(&config, nginx->files.node);
    bool is_misplaced = strstr(reason, "unknown directive \"hivemind\"") ||
                        strstr(reason, "\"load_module\" directive is specified too late");
    /* If the node's file loads the module after the `http` block, nginx fails in the sites. */
    bool loads_module = !*nginx->enabled || strcmp(nginx->enabled, nginx->files.node) == 0;
    bool is_caused_by_node_file =
        strstr(reason, nginx->files.node) || (loads_module && strstr(reason, nginx->files.sites));
    if (!include || !is_misplaced || !is_caused_by_node_file) {
        return false;
    }
    hm_buf_printf(out, "Move the `include` in %s:%u. It belongs ", include->file, include->line);
    describe_node_position(nginx, &config, out);
    return true;
}
