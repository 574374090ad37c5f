#include "modules/commands/nginx/blocks/relay_block.h"

#include "core/io/machine/port_owner.h"
#include "core/plugin_host/command_line/cli.h"
#include "ngx_hivemind/protocol/service_blocks.h"

/* Each directive replaces a default of nginx, or a value that the block could inherit from `http`.
 * The proxy in front already buffers and limits, by the rules of the site. */
static const char transport_settings[] = "    # No buffers and no limits.\n"
                                         "    client_max_body_size 0;\n"
                                         "    limit_rate 0;\n"
                                         "    proxy_request_buffering off;\n"
                                         "    proxy_buffering off;\n"
                                         "    proxy_buffer_size 64k;\n"
                                         "    proxy_buffers 4 64k;\n"
                                         "    proxy_busy_buffers_size 64k;\n"
                                         "    proxy_temp_file_write_size 64k;\n"
                                         "    proxy_max_temp_file_size 0;\n"
                                         "    large_client_header_buffers 8 64k;\n"
                                         "    proxy_cache off;\n"
                                         "    proxy_bind off;\n"
                                         "    client_body_timeout 24d;\n"
                                         "    send_timeout 24d;\n"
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
    "    absolute_redirect off;\n"
    "    add_header X-Hivemind-Unused \"\";\n"
    "    charset off;\n"
    "    expires off;\n"
    "    gzip off;\n"
    "    ssi off;\n";

void hm_relay_block_write(const struct hm_block_definition *block, struct hm_buf *server,
                          struct hm_buf *)
{
    hm_buf_printf(server,
                  "    server_name " HM_NGINX_RELAY_NAME_PREFIX
                  "%s;  # special name: this nginx connects to the target directly\n",
                  block->service.text);
    hm_buf_append_text(server, transport_settings);
    hm_buf_append_text(server, header_settings);
    hm_buf_printf(server,
                  "    location / { proxy_pass http://%s; }\n"
                  "    # A closed connection lets the proxy retry at another instance.\n"
                  "    error_page 502 504 = @close;\n"
                  "    location @close { return 444; }\n",
                  HM_ADDR_TEXT(&block->target));
}

void hm_relay_block_warn_of_open_target(const struct hm_block_definition *block)
{
    struct hm_port_owner owners[HM_PORT_OWNERS_MAX];
    size_t count = hm_port_owners(block->target.port, owners, HM_COUNT(owners));
    const struct hm_port_owner *open =
        HM_FIND(owners, count, owner, owner->tcp && hm_addr_is_wildcard(&owner->addr));
    if (open) {
        hm_print_error("warning: the application listens on %s, so clients can bypass the "
                       "allowlists and logins of nginx. Let it listen only on %s",
                       HM_ADDR_TEXT(&open->addr), HM_ADDR_TEXT(&block->target));
    }
}
