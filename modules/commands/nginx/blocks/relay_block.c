#include "modules/commands/nginx/blocks/relay_block.h"

#include "core/conf/quoting.h"
#include "core/io/os/port_lookup.h"
#include "core/plugin_host/command_line/cli.h"
#include "core/service/tags/files_tag.h"
#include "ngx_hivemind/protocol/service_blocks.h"

/* Each directive replaces a default of nginx, or a value that the block could inherit from `http`.
 * The proxy in front already buffers and limits, by the rules of the site. */
static const char transport_settings[] = "    # No buffers and no limits.\n"
                                         "    proxy_buffering off;\n"
                                         "    proxy_buffer_size 64k;\n"
                                         "    proxy_buffers 4 64k;\n"
                                         "    proxy_busy_buffers_size 64k;\n"
                                         "    proxy_temp_file_write_size 64k;\n"
                                         "    proxy_max_temp_file_size 0;\n"
                                         "    proxy_cache off;\n"
                                         "    proxy_bind off;\n"
                                         "    proxy_send_timeout 24d;\n"
                                         "    proxy_read_timeout 24d;\n";

/* nginx sends no header with an empty value, but a block with its own `add_header` inherits none.
 */
static const char header_settings[] =
    "    # Requests and responses stay unchanged.\n"
    "    underscores_in_headers on;\n"
    "    ignore_invalid_headers off;\n"
    "    proxy_http_version 1.1;\n"
    "    proxy_set_header Host $http_host;\n"
    "    proxy_set_header Connection $http_connection;\n"
    "    proxy_set_header Upgrade $http_upgrade;\n"
    "    proxy_set_header TE $http_te;\n"
    "    proxy_pass_header Server;\n"
    "    proxy_pass_header Date;\n"
    "    proxy_pass_header X-Accel-Buffering;\n"
    "    proxy_pass_header X-Accel-Charset;\n"
    "    proxy_pass_header X-Accel-Expires;\n"
    "    proxy_pass_header X-Accel-Limit-Rate;\n"
    "    proxy_pass_header X-Accel-Redirect;\n"
    "    proxy_ignore_headers X-Accel-Buffering X-Accel-Charset X-Accel-Expires\n"
    "        X-Accel-Limit-Rate X-Accel-Redirect;\n"
    "    proxy_redirect off;\n"
    "    proxy_cookie_domain off;\n"
    "    proxy_cookie_path off;\n"
    "    proxy_intercept_errors off;\n"
    "    add_header X-Hivemind-Unused \"\";\n"
    "    charset off;\n"
    "    expires off;\n"
    "    gzip off;\n"
    "    ssi off;\n";

static void write_port_target(const struct hm_block_definition *block, struct hm_buf *out)
{
    hm_buf_printf(out,
                  "    server_name " HM_NGINX_RELAY_NAME_PREFIX
                  "%s;  # special name: this nginx connects to the target directly\n"
                  "    proxy_request_buffering off;\n"
                  "    location / { proxy_pass http://%s; }\n",
                  block->service.text, HM_ADDR_TEXT(&block->target));
}

static void write_socket_target(const struct hm_block_definition *block, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, url);
    hm_buf_printf(&url, "http://unix:%s", block->target_socket);
    hm_buf_append_text(out, "    # A Unix socket cannot show that an upload has broken off.\n"
                            "    proxy_request_buffering on;\n"
                            "    location = " HM_BLOCK_READY_PATH
                            " { empty_gif; }  # the module tests the socket\n");
    hm_conf_put_between(out, HM_CONF_NGINX, "    location / { proxy_pass ", hm_buf_text(&url),
                        "; }\n");
}

void hm_relay_block_write(const struct hm_block_definition *block, struct hm_buf *server,
                          struct hm_buf *)
{
    hm_buf_append_text(server, transport_settings);
    hm_buf_append_text(server, header_settings);
    if (block->target_socket) {
        write_socket_target(block, server);
    } else {
        write_port_target(block, server);
    }
    hm_buf_append_text(server,
                       "    # A closed connection lets the proxy retry at another instance.\n"
                       "    error_page 502 504 = @close;\n"
                       "    location @close { return 444; }\n");
}

void hm_relay_block_warn_of_open_target(const struct hm_block_definition *block)
{
    if (block->target_socket) {
        return;
    }
    struct hm_port_lookup_entry sockets[HM_HELD_PORTS_MAX];
    size_t count;
    (void)hm_port_lookup_find(block->target.port, sockets, &count);
    const struct hm_port_lookup_entry *open =
        HM_FIND(sockets, count, one, one->listens && one->tcp && hm_addr_is_wildcard(&one->addr));
    if (open) {
        hm_print_error("warning: the application listens on %s, so clients can bypass the "
                       "allowlists and logins of nginx. Let it listen only on %s",
                       HM_ADDR_TEXT(&open->addr), HM_ADDR_TEXT(&block->target));
    }
}
