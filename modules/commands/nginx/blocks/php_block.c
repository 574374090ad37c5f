#include "modules/commands/nginx/blocks/php_block.h"

#include "core/conf/quoting.h"
#include "core/io/os/text_file.h"
#include "modules/commands/nginx/blocks/link_search.h"
#include "modules/commands/nginx/blocks/static_files.h"
#include "ngx_hivemind/config_reader/htaccess.h"
#include "ngx_hivemind/protocol/service_blocks.h"

#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define SOURCE_PATTERN HM_SOURCE_PATTERN(HM_PHP_EXTENSIONS "|inc")
#define TRY_FILE       "        try_files $uri @no_file;\n"

/* ---- directives ---- */

/* A true `if` in a location would discard its `try_files`, so each such `if` ends the location. */
static const char settings[] =
    "    disable_symlinks off;\n"
    "    ssi off;\n"
    "    underscores_in_headers off;  # PHP cannot tell Remote_User from Remote-User\n"
    "    ignore_invalid_headers on;\n"
    "    recursive_error_pages on;\n"
    "    error_page 418 = @front_controller;  # the path counts as missing\n"
    "    error_page 419 = @directory;\n"
    "    # A closed connection lets the proxy retry at another instance.\n"
    "    error_page 502 504 = @close;\n"
    "    location @close { return 444; }\n"
    "    # The proxy has appended its client to X-Forwarded-For, and has set X-Forwarded-Proto.\n"
    "    set $hivemind_php_client $remote_addr;\n"
    "    if ($http_x_forwarded_for ~ \"(?<![^ ,])([^ ,]++)\\z\") { set $hivemind_php_client $1; }\n"
    "    set $hivemind_php_https \"\";\n"
    "    set $hivemind_php_scheme http;\n"
    "    set $hivemind_php_port 80;\n"
    "    if ($http_x_forwarded_proto = https) {\n"
    "        set $hivemind_php_https on;\n"
    "        set $hivemind_php_scheme https;\n"
    "        set $hivemind_php_port 443;\n"
    "    }\n";

/* nginx takes REMOTE_USER from a header that nobody has verified, so the list omits it. */
static const char parameters[] =
    "    # After `try_files`, $uri is a script that exists. The real path makes a switched link\n"
    "    # pass the opcode cache.\n"
    "    fastcgi_param SCRIPT_FILENAME $realpath_root$uri;\n"
    "    fastcgi_param SCRIPT_NAME $uri;\n"
    "    fastcgi_param PATH_INFO $hivemind_php_rest if_not_empty;\n"
    "    fastcgi_param DOCUMENT_ROOT $realpath_root;\n"
    "    fastcgi_param DOCUMENT_URI $uri;\n"
    "    fastcgi_param REQUEST_METHOD $request_method;\n"
    "    fastcgi_param REQUEST_SCHEME $hivemind_php_scheme;\n"
    "    fastcgi_param REQUEST_URI $request_uri;\n"
    "    fastcgi_param QUERY_STRING $args;\n"
    "    fastcgi_param CONTENT_LENGTH $content_length;\n"
    "    fastcgi_param CONTENT_TYPE $content_type;\n"
    "    fastcgi_param HTTPS $hivemind_php_https if_not_empty;\n"
    "    fastcgi_param REMOTE_ADDR $hivemind_php_client;\n"
    "    fastcgi_param SERVER_ADDR $server_addr;\n"
    "    fastcgi_param SERVER_NAME $host;\n"
    "    fastcgi_param SERVER_PORT $hivemind_php_port;\n"
    "    fastcgi_param SERVER_PROTOCOL $server_protocol;\n"
    "    fastcgi_param SERVER_SOFTWARE nginx/$nginx_version;\n"
    "    fastcgi_param GATEWAY_INTERFACE CGI/1.1;\n"
    "    fastcgi_param REDIRECT_STATUS 200;\n"
    "    fastcgi_param HTTP_PROXY \"\" if_not_empty;  # drops the client's header Proxy\n";

/* Each directive replaces a default of nginx, or a value that the block could inherit. */
static const char transport_settings[] =
    "    fastcgi_request_buffering on;  # PHP needs the length of a body\n"
    "    fastcgi_buffering off;\n"
    "    fastcgi_buffer_size 64k;\n"
    "    fastcgi_buffers 4 64k;\n"
    "    fastcgi_busy_buffers_size 64k;\n"
    "    fastcgi_temp_file_write_size 64k;\n"
    "    fastcgi_max_temp_file_size 0;\n"
    "    fastcgi_send_timeout 24d;\n"
    "    fastcgi_read_timeout 24d;\n"
    "    fastcgi_bind off;\n"
    "    fastcgi_cache off;\n"
    "    fastcgi_keep_conn off;\n"
    "    fastcgi_intercept_errors off;\n"
    "    fastcgi_pass_header X-Accel-Buffering;\n"
    "    fastcgi_pass_header X-Accel-Charset;\n"
    "    fastcgi_pass_header X-Accel-Expires;\n"
    "    fastcgi_pass_header X-Accel-Limit-Rate;\n"
    "    fastcgi_pass_header X-Accel-Redirect;\n"
    "    fastcgi_ignore_headers X-Accel-Buffering X-Accel-Charset X-Accel-Expires\n"
    "        X-Accel-Limit-Rate X-Accel-Redirect;\n";

/* Ends a location. A script's response stays unchanged: nginx sends no header with an empty value,
 * but a location with its own `add_header` inherits none. */
static void write_handler(const struct hm_block_definition *block, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, address);
    hm_buf_printf(&address, "unix:%s", block->php_socket);
    hm_conf_put_between(out, HM_CONF_NGINX, "        fastcgi_pass ", hm_buf_text(&address), ";\n");
    hm_buf_append_text(out, "        add_header X-Hivemind-Unused \"\";\n"
                            "        charset off;\n"
                            "        gzip off;\n"
                            "    }\n");
}

/* Every script but /index.php runs from the first location, also the index of a directory. */
static void write_scripts(const struct hm_block_definition *block, struct hm_buf *out)
{
    hm_buf_append_text(
        out, "    location ~ "
             "\"(?s)\\A(?<hivemind_php_script>.*?\\.php)(?<hivemind_php_rest>/.*|)\\z\" {\n"
             "        if ($hivemind_php_script ~ \"" HM_DOT_PATTERN "\") { return 418; }\n"
             "        # Visitors write to these directories.\n"
             "        if ($hivemind_php_script ~* \"/(uploads|storage)/\") { return 418; }\n"
             "        try_files $hivemind_php_script @no_script;\n");
    write_handler(block, out);
    hm_buf_printf(out,
                  "    location @front_controller {\n"
                  "        # The module refuses a path whose route opens only files.\n"
                  "        set $" HM_NGINX_PHP_SERVICE_VARIABLE " %s;\n"
                  "        set $hivemind_php_rest \"\";\n"
                  "        try_files /index.php =404;\n",
                  block->service.text);
    write_handler(block, out);
}

static void write_files(struct hm_buf *out)
{
    hm_buf_append_text(
        out, "    location ~ \"" HM_DOT_PATTERN "|" SOURCE_PATTERN "\" { return 418; }\n"
             "    location @no_script {  # the name of a directory can end with .php\n"
             "        if ($uri ~ \"" HM_DOT_PATTERN "|" SOURCE_PATTERN "\") { return 418; }\n"
             "        try_files $uri @front_controller;\n"
             "    }\n"
             "    location ~ \"/\\z\" {\n"
             "        if (-f ${request_filename}index.php) { rewrite ^ ${uri}index.php last; }\n"
             "        if (!-f ${request_filename}index.html) { return 418; }\n"
             "        # The proxy also applies the rules of the substitute's own path.\n"
             "        set $hivemind_substitute index.html;\n"
             "        rewrite ^ ${uri}index.html last;\n"
             "    }\n");
    hm_static_files_write_locations(&(struct hm_missing_files){TRY_FILE, TRY_FILE, TRY_FILE}, out);
    hm_buf_append_text(out, "    location @no_file {\n"
                            "        if (-f $request_filename/index.php) { return 419; }\n"
                            "        if (-f $request_filename/index.html) { return 419; }\n"
                            "        return 418;\n"
                            "    }\n"
                            "    location @directory {\n");
    hm_static_files_write_redirect(307, out);
    hm_buf_append_text(out, "    }\n");
}

void hm_php_block_write(const struct hm_block_definition *block, struct hm_buf *server,
                        struct hm_buf *readiness)
{
    hm_buf_append_text(server, settings);
    hm_buf_append_text(server, parameters);
    hm_buf_append_text(server, transport_settings);
    hm_static_files_write_hidden(block, 418, server);
    write_scripts(block, server);
    write_files(server);
    /* The top directory of a project has no index, but has the logs and the database. */
    hm_buf_append_text(
        readiness, "set $hivemind_php_script /index.php; "
                   "if (!-f $document_root/index.php) { set $hivemind_php_script /index.html; } "
                   "if (!-f $document_root$hivemind_php_script) { return 503; }");
}

/* ---- reports ---- */

static bool has_file(const char *directory, const char *name)
{
    HM_LOCAL(hm_buf, path);
    struct stat about;
    hm_buf_printf(&path, "%s/%s", directory, name);
    return stat(hm_buf_text(&path), &about) == 0 && S_ISREG(about.st_mode);
}

bool hm_php_block_has_script(const char *directory)
{
    return has_file(directory, "index.php");
}

static void suggest_subdirectory(const char *directory, struct hm_buf *out)
{
    static const char *const names[] = {"public", "web", "htdocs", "webroot", "public_html", "www"};
    hm_buf_append_text(out, "Name the application's public subdirectory");
    HM_EACH(names, HM_COUNT(names), name) {
        HM_LOCAL(hm_buf, path);
        hm_buf_printf(&path, "%s/%s", directory, *name);
        if (hm_php_block_has_script(hm_buf_text(&path))) {
            hm_buf_printf(out, ", probably %s", hm_buf_text(&path));
            return;
        }
    }
    hm_buf_append_text(out, ", such as `public`");
}

bool hm_php_block_lacks_index(const struct hm_block_definition *block, struct hm_buf *why)
{
    if (hm_php_block_has_script(block->directory) || has_file(block->directory, "index.html")) {
        return false;
    }
    hm_buf_printf(why, "cannot serve %s with PHP: it has neither index.php nor index.html. ",
                  block->directory);
    suggest_subdirectory(block->directory, why);
    return true;
}

/* Ignores supplementary groups and access lists, because the block is already known to fail. */
static bool seems_readable(const struct stat *file, const char *user)
{
    const struct passwd *account = getpwnam(user);
    if (account && account->pw_uid == file->st_uid) {
        return file->st_mode & S_IRUSR;
    }
    return file->st_mode & (account && account->pw_gid == file->st_gid ? S_IRGRP : S_IROTH);
}

bool hm_php_block_is_denied(const struct hm_block_definition *block, const char *user,
                            struct hm_buf *why)
{
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, text);
    struct stat about;
    hm_buf_printf(&path, "%s/" HM_HTACCESS_FILE, block->directory);
    if (stat(hm_buf_text(&path), &about) != 0 || !S_ISREG(about.st_mode)) {
        return false;
    }
    if (hm_text_read(hm_buf_text(&path), &text) &&
        hm_htaccess_denies_everyone(hm_buf_view(&text))) {
        hm_buf_printf(why, "cannot serve %s: its " HM_HTACCESS_FILE " denies everyone. ",
                      block->directory);
        suggest_subdirectory(block->directory, why);
        return true;
    }
    if (!seems_readable(&about, user)) {
        hm_buf_printf(why,
                      "cannot serve %s: nginx cannot read its " HM_HTACCESS_FILE
                      ", which may deny access. Give the user %s access to that file",
                      block->directory, user);
        return true;
    }
    return false;
}

static bool is_at_or_below(const char *path, const char *directory)
{
    const size_t size = strlen(directory);
    return strncmp(path, directory, size) == 0 &&
           (path[size] == '\0' || path[size] == '/' || directory[size - 1] == '/');
}

static bool leads_into_directory(const char *directory, const char *link)
{
    HM_AUTO_FREE char *root = realpath(directory, nullptr);
    HM_AUTO_FREE char *target = realpath(link, nullptr);
    return root && target && (is_at_or_below(target, root) || is_at_or_below(root, target));
}

bool hm_php_block_has_inner_link(const struct hm_block_definition *block, struct hm_buf *why)
{
    if (!hm_link_search(block->directory, leads_into_directory, why)) {
        return false;
    }
    hm_buf_printf(why,
                  " is a symbolic link that gives files of %s a second path, to which the "
                  "allowlists and logins of their own path do not apply. Restrict that path too, "
                  "or delete the link",
                  block->directory);
    return true;
}
