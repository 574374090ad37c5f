#include "modules/commands/nginx/blocks/static_files.h"

#include "core/conf/quoting.h"
#include "ngx_hivemind/protocol/service_blocks.h"

#include <ctype.h>
#include <string.h>

/* ---- settings ---- */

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

void hm_static_files_write_settings(const struct hm_block_definition *block, struct hm_buf *out)
{
    hm_conf_put_between(out, HM_CONF_NGINX, "    root ", block->directory, ";\n");
    hm_buf_append_text(
        out,
        "    merge_slashes on;  # otherwise a second slash would avoid `hide`\n"
        "    open_file_cache off;  # a switched link takes effect at once\n"
        "    autoindex off;\n"
        "    expires off;\n"
        "    etag on;  # for a small file, the module sends a hash of the content\n"
        "    log_not_found off;\n"
        "    uninitialized_variable_warn off;\n"
        "    sendfile on;\n"
        "    tcp_nopush on;\n"
        "    default_type application/octet-stream;\n"
        "    charset utf-8;\n"
        "    charset_types text/plain text/xml text/javascript application/javascript\n"
        "        application/rss+xml text/calendar text/csv text/markdown text/vtt;\n"
        "    gzip on;\n"
        "    gzip_vary on;\n"
        "    gzip_proxied any;\n"
        "    gzip_min_length 1024;\n"
        "    gzip_types text/plain text/css text/xml text/javascript application/javascript\n"
        "        application/json application/manifest+json application/xml application/wasm\n"
        "        application/atom+xml application/rss+xml application/xhtml+xml image/svg+xml\n"
        "        application/xslt+xml font/ttf text/calendar text/csv text/markdown text/vtt;\n");
    write_headers("    ", out);
}

/* ---- refused paths ---- */

bool hm_static_files_hides(const char *path)
{
    for (const char *at = strstr(path, "/."); at; at = strstr(at + 1, "/.")) {
        const char *name = at + strlen("/.");
        if (!hm_text_is((struct hm_bytes){(const uint8_t *)name, strcspn(name, "/")},
                        HM_SERVED_DOT_NAME)) {
            return true;
        }
    }
    return false;
}

/* Neither nginx's parser nor a regular expression gives the result a special meaning. */
static void put_literal_pattern(const char *text, struct hm_buf *out)
{
    for (const uint8_t *at = (const uint8_t *)text; *at; at++) {
        if (*at >= 0x80 || isalnum(*at) || strchr("/-_", *at)) {
            hm_put_u8(out, *at);
        } else {
            hm_buf_printf(out, "\\x%02x", *at);
        }
    }
}

/* Some file systems ignore letter case. */
void hm_static_files_write_hidden(const struct hm_block_definition *block, unsigned status,
                                  struct hm_buf *out)
{
    HM_EACH(block->hidden, block->hidden_count, path) {
        hm_buf_append_text(out, "    location ~* \"\\A");
        put_literal_pattern(*path, out);
        hm_buf_printf(out, "(/|\\z)\" { return %u; }  # hide\n", status);
    }
}

/* ---- locations ---- */

void hm_static_files_write_locations(const struct hm_missing_files *missing, struct hm_buf *out)
{
    hm_buf_append_text(out, "    # Reproducible builds keep the time and the size of a page.\n"
                            "    location ~* \"\\.(s?html?|xhtml)\\z\" {\n"
                            "        etag off;\n"
                            "        if_modified_since off;\n"
                            "        add_header Last-Modified \"\" always;\n"
                            "        add_header " HM_NGINX_SUBSTITUTE_HEADER
                            " $hivemind_substitute always;\n");
    write_headers("        ", out);
    hm_buf_printf(
        out,
        "%s"
        "    }\n"
        "    # The types that nginx's own list lacks.\n"
        "    location ~* \"\\.([cm]js|csv|ics|map|ttf|vtt|wasm|webmanifest|xsl)\\z\" {\n"
        "        types {\n"
        "            text/javascript cjs mjs; text/csv csv; text/calendar ics; font/ttf ttf;\n"
        "            application/json map; text/vtt vtt; application/wasm wasm;\n"
        "            application/manifest+json webmanifest; application/xslt+xml xsl;\n"
        "        }\n"
        "%s"
        "    }\n"
        "    location ~* \"\\.md\\z\" {\n"
        "        types { text/markdown md; }\n"
        "%s"
        "    }\n"
        "    location / {\n"
        "%s"
        "    }\n",
        missing->html, missing->assets, missing->other, missing->other);
}

void hm_static_files_write_redirect(unsigned status, struct hm_buf *out)
{
    hm_buf_printf(
        out,
        "        # A relative redirect keeps the prefix that a route has removed.\n"
        "        if ($request_uri ~ \"^[^?]*/([^/?]*)\") { return %u ./$1/$is_args$args; }\n"
        "        return 404;\n",
        status);
}
