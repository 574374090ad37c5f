#include "modules/commands/nginx/blocks/files_block.h"

#include "core/plugin_host/command_line/cli.h"
#include "core/service/tags/files_tag.h"
#include "modules/commands/nginx/blocks/link_search.h"
#include "modules/commands/nginx/blocks/php_block.h"
#include "modules/commands/nginx/blocks/static_files.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

/* ---- directives ---- */

/* nginx answers a directory without its final slash with status 301 and an absolute path. A
 * location with its own `error_page` inherits none. */
#define TRY_APPLICATION                      \
    "        error_page 301 = @directory;\n" \
    "        error_page 404 = @application;\n"
#define TRY_PAGE                                     \
    "        recursive_error_pages on;\n"            \
    "        error_page 301 = @directory_or_page;\n" \
    "        error_page 404 = @page;\n"

static void write_application(struct hm_buf *out)
{
    hm_static_files_write_locations(
        &(struct hm_missing_files){.html = TRY_APPLICATION, .assets = "", .other = TRY_APPLICATION},
        out);
    hm_buf_append_text(out,
                       "    # A missing script, style, font, image or data file is no page.\n"
                       "    location ~* \"\\.(js|css|woff2?|otf|eot|ico|a?png|jpe?g|gif|svg|webp|"
                       "avif|bmp|json|xml|txt|ya?ml|pdf|zip|gz|mp[34]|webm|ogg|wav)\\z\" { }\n"
                       "    location @application {\n"
                       "        set $hivemind_substitute /index.html;\n"
                       "        rewrite ^ /index.html last;\n"
                       "    }\n");
}

/* An existing file costs no further test. */
static void write_pages(struct hm_buf *out)
{
    hm_static_files_write_locations(
        &(struct hm_missing_files){.html = "", .assets = TRY_PAGE, .other = TRY_PAGE}, out);
    hm_buf_append_text(
        out, "    location @page {\n"
             "        if (!-f $request_filename.html) { return 404; }\n"
             "        set $hivemind_substitute .html;\n"
             "        rewrite ^ $uri.html last;\n"
             "    }\n"
             "    location @directory_or_page {\n"
             "        if (-f $request_filename.html) { set $hivemind_substitute .html; }\n"
             "        if (-f $request_filename/index.html) { set $hivemind_substitute \"\"; }\n"
             "        if ($hivemind_substitute) { rewrite ^ $uri.html last; }\n");
    hm_static_files_write_redirect(302, out);
    hm_buf_append_text(out, "    }\n");
}

/* nginx takes the first regular expression that matches, and tests all of them again after a
 * `rewrite`. A substitute therefore cannot be a refused file. */
static void write_plain_files(const struct hm_block_definition *block, struct hm_buf *out)
{
    hm_buf_append_text(out, "    disable_symlinks on from=$document_root;\n"
                            "    recursive_error_pages off;\n"
                            "    error_page 301 = @directory;\n"
                            "    error_page 404 @missing;\n"
                            "    if ($request_method !~ \"^(GET|HEAD)$\") { return 405; }\n");
    hm_static_files_write_hidden(block, 404, out);
    hm_buf_append_text(out, "    location ~ \"" HM_DOT_PATTERN "\" { return 404; }\n");
    hm_buf_printf(out, "    location ~ \"%s\" { return 404; }\n",
                  HM_SOURCE_PATTERN(HM_PHP_EXTENSIONS));
    hm_buf_append_text(out, "    # The proxy also applies the rules of a substitute's own path.\n"
                            "    location ~ \"/\\z\" {\n"
                            "        set $hivemind_substitute index.html;\n"
                            "        rewrite ^ ${uri}index.html last;\n"
                            "    }\n"
                            "    location @missing {\n"
                            "        if (!-f $document_root/404.html) { return 404; }\n"
                            "        set $hivemind_substitute /404.html;\n"
                            "        rewrite ^ /404.html last;\n"
                            "    }\n"
                            "    location @directory {\n");
    hm_static_files_write_redirect(302, out);
    hm_buf_append_text(out, "    }\n");
    if (block->is_spa) {
        write_application(out);
    } else {
        write_pages(out);
    }
}

void hm_files_block_write(const struct hm_block_definition *block, struct hm_buf *server,
                          struct hm_buf *readiness)
{
    hm_static_files_write_settings(block, server);
    if (block->php_socket) {
        hm_php_block_write(block, server, readiness);
    } else {
        write_plain_files(block, server);
        /* With `disable_symlinks`, these tests open the file, and so also test its permissions. */
        hm_buf_printf(readiness, "if (%s) { return 503; }",
                      block->requires_index ? "!-f $document_root/index.html"
                                            : "!-d $document_root/.");
    }
    /* The response is not the index, which must have no second name. */
    hm_buf_printf(server, "    location = " HM_BLOCK_READY_PATH " { %s empty_gif; }\n",
                  hm_buf_text(readiness));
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
    if (block->php_socket) {
        return hm_php_block_lacks_index(block, why);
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
    if (block->php_socket && hm_php_block_is_denied(block, user, why)) {
        return;
    }
    hm_buf_printf(why,
                  "cannot serve %s: nginx cannot read %s. Give the user %s access to the files "
                  "and to every parent directory, and check that no sandbox or AppArmor profile "
                  "of nginx hides them",
                  block->directory, block->requires_index ? "its index.html" : "the directory",
                  user);
}

void hm_files_block_print_warnings(const struct hm_block_definition *block)
{
    HM_LOCAL(hm_buf, text);
    if (block->php_socket) {
        if (hm_php_block_has_inner_link(block, &text)) {
            hm_print_error("warning: %s", hm_buf_text(&text));
        }
        return;
    }
    if (hm_php_block_has_script(block->directory)) {
        hm_print_error("warning: %s has index.php, but nginx neither runs nor sends PHP files "
                       "without --php, or the key `php`. See `hivemind help php`",
                       block->directory);
    }
    if (hm_link_search(block->directory, nullptr, &text)) {
        hm_print_error("warning: %s is a symbolic link. nginx follows no link below %s; to serve "
                       "the target, replace the link with a copy",
                       hm_buf_text(&text), block->directory);
    }
}
