#include "modules/commands/nginx/blocks/files_block.h"

#include "core/base/utf8.h"
#include "core/conf/quoting.h"
#include "core/plugin_host/command_line/cli.h"
#include "core/service/tags/files_tag.h"
#include "ngx_hivemind/protocol/service_blocks.h"

#include <errno.h>
#include <fts.h>
#include <string.h>
#include <sys/stat.h>

/* The only name that is served although a dot precedes it (RFC 8615). */
#define SERVED_DOT_NAME "well-known"

/* Bounds the time that the search for a link adds to the command. */
static constexpr size_t searched_entries_max = 100'000;

/* ---- directives ---- */

/* A location with its own `add_header` inherits none. Without X-Accel-Buffering, the proxy would
 * copy a slow client's download to its disk. */
static void write_headers(const char *indent, struct hm_buf *out)
{
    hm_buf_printf(out,
                  "%sadd_header Cache-Control no-cache always;\n"
                  "%sadd_header X-Content-Type-Options nosniff always;\n"
                  "%sadd_header X-Accel-Buffering no;\n",
                  indent, indent, indent);
}

/* nginx answers a directory without its final slash with status 301 and an absolute path. A
 * location with its own `error_page` inherits none. */
static void write_error_pages(const char *indent, bool falls_back, struct hm_buf *out)
{
    hm_buf_printf(out, "%serror_page 301 = @directory;\n%serror_page 404 %s;\n", indent, indent,
                  falls_back ? "= @application" : "@missing");
}

static void write_settings(const struct hm_block_definition *block, struct hm_buf *out)
{
    hm_conf_put_between(out, HM_CONF_NGINX, "    root ", block->directory, ";\n");
    hm_buf_append_text(
        out, "    disable_symlinks on from=$document_root;\n"
             "    open_file_cache off;  # a switched link takes effect at once\n"
             "    autoindex off;\n"
             "    expires off;\n"
             "    recursive_error_pages off;\n"
             "    log_not_found off;\n"
             "    uninitialized_variable_warn off;\n"
             "    sendfile on;\n"
             "    tcp_nopush on;\n"
             "    default_type application/octet-stream;\n"
             "    charset utf-8;\n"
             "    gzip on;\n"
             "    gzip_vary on;\n"
             "    gzip_proxied any;\n"
             "    gzip_min_length 1024;\n"
             "    gzip_types text/plain text/css text/xml text/javascript application/javascript\n"
             "        application/json application/manifest+json application/xml application/wasm\n"
             "        application/atom+xml application/rss+xml application/xhtml+xml "
             "image/svg+xml;\n");
    write_headers("    ", out);
    write_error_pages("    ", false, out);
    hm_buf_append_text(out, "    if ($request_method !~ \"^(GET|HEAD)$\") { return 405; }\n");
}

/* Only these locations send another file than the requested path. They precede the other regular
 * expressions. */
static void write_substitutions(bool is_spa, struct hm_buf *out)
{
    hm_buf_append_text(out, "    # The proxy also applies the rules of a substitute's own path.\n"
                            "    location ~ \"/\\z\" {\n"
                            "        set $hivemind_substitute index.html;\n"
                            "        rewrite ^ ${uri}index.html last;\n"
                            "    }\n"
                            "    location @missing {\n"
                            "        if (!-f $document_root/404.html) { return 404; }\n"
                            "        set $hivemind_substitute /404.html;\n"
                            "        rewrite ^ /404.html last;\n"
                            "    }\n");
    if (is_spa) {
        hm_buf_append_text(out, "    location @application {\n"
                                "        set $hivemind_substitute /index.html;\n"
                                "        rewrite ^ /index.html last;\n"
                                "    }\n");
    }
}

/* The first location of write_locations() applies this rule in nginx. */
bool hm_files_block_hides(const char *path)
{
    for (const char *at = strstr(path, "/."); at; at = strstr(at + 1, "/.")) {
        const char *name = at + strlen("/.");
        if (!hm_text_is((struct hm_bytes){(const uint8_t *)name, strcspn(name, "/")},
                        SERVED_DOT_NAME)) {
            return true;
        }
    }
    return false;
}

static void write_locations(bool is_spa, struct hm_buf *out)
{
    hm_buf_append_text(
        out, "    location ~ \"/\\.(?!" SERVED_DOT_NAME "(/|\\z))\" { return 404; }\n"
             "    # Reproducible builds keep the time and the size of a page.\n"
             "    location ~* \"\\.(s?html?|xhtml)\\z\" {\n"
             "        etag off;\n"
             "        if_modified_since off;\n"
             "        add_header Last-Modified \"\" always;\n"
             "        add_header " HM_NGINX_SUBSTITUTE_HEADER " $hivemind_substitute always;\n");
    write_headers("        ", out);
    if (is_spa) {
        write_error_pages("        ", true, out);
    }
    hm_buf_append_text(out, "    }\n"
                            "    location ~* \"\\.(mjs|map|wasm|webmanifest)\\z\" {\n"
                            "        types { text/javascript mjs; application/json map; "
                            "application/wasm wasm; application/manifest+json webmanifest; }\n"
                            "    }\n");
    if (is_spa) {
        hm_buf_append_text(
            out, "    # A missing script, style, font, image or data file is no page.\n"
                 "    location ~* \"\\.(c?js|css|woff2?|[ot]tf|eot|ico|a?png|jpe?g|gif|svg|webp|"
                 "avif|bmp|json|xml|txt|csv|ya?ml|pdf|zip|gz|mp[34]|webm|ogg|wav)\\z\" { }\n"
                 "    location / {\n");
        write_error_pages("        ", true, out);
        hm_buf_append_text(out, "    }\n");
    }
    hm_buf_append_text(
        out, "    # A relative redirect keeps the prefix that a route has removed.\n"
             "    location @directory {\n"
             "        if ($request_uri ~ \"^[^?]*/([^/?]*)\") { return 302 ./$1/$is_args$args; }\n"
             "        return 404;\n"
             "    }\n");
}

void hm_files_block_write(const struct hm_block_definition *block, struct hm_buf *server,
                          struct hm_buf *readiness)
{
    /* With `disable_symlinks`, these tests open the file, and so also test its permissions. The
     * response is not index.html, which must have no second name. */
    hm_buf_printf(readiness, "if (%s) { return 503; }",
                  block->requires_index ? "!-f $document_root/index.html" : "!-d $document_root/.");
    write_settings(block, server);
    hm_buf_printf(server, "    location = " HM_BLOCK_READY_PATH " { %s empty_gif; }\n",
                  hm_buf_text(readiness));
    write_substitutions(block->is_spa, server);
    write_locations(block->is_spa, server);
}

/* ---- reports ---- */

static bool has_index(const char *directory)
{
    HM_LOCAL(hm_buf, path);
    struct stat about;
    hm_buf_printf(&path, "%s/index.html", directory);
    return lstat(hm_buf_text(&path), &about) == 0 && S_ISREG(about.st_mode);
}

bool hm_files_block_lacks_files(const struct hm_block_definition *block, struct hm_buf *why)
{
    struct stat about;
    int error = stat(block->directory, &about) == 0 ? 0 : errno;
    if (error || !S_ISDIR(about.st_mode)) {
        hm_buf_printf(why, "cannot serve %s: %s. Name a directory that exists on this machine",
                      block->directory, strerror(error ? error : ENOTDIR));
        return true;
    }
    if (block->requires_index && !has_index(block->directory)) {
        hm_buf_printf(why,
                      "cannot serve %s: index.html is missing, or is not a regular file. Name the "
                      "directory of the built application",
                      block->directory);
        return true;
    }
    return false;
}

void hm_files_block_describe_unready(const struct hm_block_definition *block, const char *user,
                                     struct hm_buf *why)
{
    hm_buf_printf(why,
                  "cannot serve %s: nginx cannot read %s. Give the user %s access to the files "
                  "and to every parent directory, and check that no sandbox or AppArmor profile "
                  "of nginx hides them",
                  block->directory, block->requires_index ? "its index.html" : "the directory",
                  user);
}

static bool is_hidden(const FTSENT *entry)
{
    return entry->fts_level > FTS_ROOTLEVEL && hm_files_block_hides(strrchr(entry->fts_path, '/'));
}

void hm_files_block_warn_of_links(const struct hm_block_definition *block)
{
    HM_LOCAL(hm_buf, link);
    char *const roots[] = {(char *)block->directory, nullptr};
    FTS *tree = fts_open(roots, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, nullptr);
    if (!tree) {
        return;
    }
    FTSENT *entry;
    for (size_t i = 0; i < searched_entries_max && !link.size && (entry = fts_read(tree)); i++) {
        if (is_hidden(entry)) {
            (void)fts_set(tree, entry, FTS_SKIP);
        } else if (entry->fts_info == FTS_SL || entry->fts_info == FTS_SLNONE) {
            hm_buf_append_text(&link, entry->fts_path);
        }
    }
    (void)fts_close(tree);
    if (link.size) {
        hm_utf8_make_plain(link.data, link.size);
        hm_print_error("warning: %s is a symbolic link. nginx follows no link below %s; to serve "
                       "the target, replace the link with a copy",
                       hm_buf_text(&link), block->directory);
    }
}
