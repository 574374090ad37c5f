#include "modules/lib/installer/nginx_generator.h"

#include "core/conf/quoting.h"
#include "core/io/daemon/daemon.h"
#include "core/io/os/text_file.h"
#include "core/state/authorization/authorization.h"
#include "ngx_hivemind/config_reader/config_tree.h"
#include "ngx_hivemind/protocol/local_config.h"

#include <ctype.h>
#include <string.h>
#include <unistd.h>

/* Nodes interpret a loopback address as their own machine, so nginx still finds the local daemon
 * after an address change. */
static void write_peers(const struct hm_setup_plan *plan, struct hm_buf *out)
{
    if (hm_setup_has_daemon(plan)) {
        struct hm_addr own = plan->own;
        own.port = plan->location.advertise.port ? plan->location.advertise.port : HM_DAEMON_PORT;
        hm_buf_printf(out, " %s", HM_ADDR_TEXT(&own));
        if (!hm_addr_is_loopback(&own)) {
            hm_buf_printf(out, " 127.0.0.1:%u", own.port);
        }
    }
    bool uses_file = plan->configured && !plan->is_rejoining;
    const char *const *join =
        uses_file ? (const char *const *)plan->settings.join : plan->request->join;
    size_t count = uses_file ? plan->settings.join_count : plan->request->join_count;
    for (size_t i = 0; i < count; i++) {
        hm_conf_put_between(out, HM_CONF_NGINX, " ", join[i], "");
    }
}

struct hm_name hm_setup_name_nginx(const struct hm_setup_plan *plan)
{
    return hm_authorization_nginx_of(&plan->name);
}

void hm_setup_write_nginx_node(const struct hm_setup_plan *plan, struct hm_buf *out)
{
    const struct hm_nginx_install *nginx = &plan->nginx;
    if (!nginx->enabled[0] || strcmp(nginx->enabled, nginx->files.node) == 0) {
        hm_conf_put_between(out, HM_CONF_NGINX, "load_module ", nginx->module, ";\n");
    }
    hm_buf_append_text(
        out, "# Makes nginx a cluster member. The server blocks are in ../conf.d/hivemind.conf.\n"
             "hivemind {\n"
             "    key_file " HM_SETUP_KEY ";\n"
             "    join");
    write_peers(plan, out);
    /* An address that the operator has chosen applies to both nodes. Otherwise the nginx node would
     * prefer IPv4, and would move to the public address whenever a tunnel is down. */
    if (plan->request->advertise || !hm_addr_is_none(&plan->location.advertise)) {
        hm_buf_printf(out, ";\n    advertise %s", HM_IP_TEXT(&plan->own));
    }
    if (!hm_addr_is_none(&plan->public_address)) {
        hm_buf_printf(out, ";\n    public_address %s", HM_IP_TEXT(&plan->public_address));
    }
    hm_conf_put_between(out, HM_CONF_NGINX, ";\n    name ", hm_setup_name_nginx(plan).text,
                        ";\n}\n");
}

static void write_listen(bool ipv4, bool ipv6, uint16_t port, const char *tls, struct hm_buf *out)
{
    if (ipv4) {
        hm_buf_printf(out, "    listen %u%s;\n", port, tls);
    }
    if (ipv6) {
        hm_buf_printf(out, "    listen [::]:%u%s;\n", port, tls);
    }
}

static void write_http_listeners(const struct hm_setup_plan *plan, struct hm_buf *out)
{
    const struct hm_setup_listeners *listeners = &plan->listeners;
    struct hm_addr own = plan->own;
    own.port = plan->http_port;
    write_listen(listeners->ipv4, listeners->ipv6, own.port, "", out);
    if (listeners->loopback) {
        hm_buf_printf(out, "    listen 127.0.0.1:%u;\n", own.port);
    }
    if (listeners->own) {
        hm_buf_printf(out, "    listen %s;\n", HM_ADDR_TEXT(&own));
    }
    if (listeners->keeps_default) {
        hm_buf_append_text(
            out,
            "    hivemind_implicit_default off;  # your first server remains the default server\n");
    }
}

/* Appends a regular expression for the zone and all names below it, in a form that certbot
 * cannot parse. Otherwise certbot would install one site's certificate in this shared server
 * block, and close port 80 for all other sites. */
static void write_zone(const char *zone, struct hm_buf *out)
{
    hm_buf_append_text(out, " ~" HM_NGINX_ZONE_PATTERN);
    for (; *zone && strcmp(zone, ".") != 0; zone++) {
        /* Other characters could be nginx syntax. */
        bool is_plain = isalnum((unsigned char)*zone) || strchr(".-_", *zone);
        hm_buf_printf(out, "%s%c", *zone == '.' ? "\\" : "", is_plain ? *zone : '-');
    }
    hm_put_u8(out, '$');
}

size_t hm_setup_read_nginx_zones(char names[][HM_DOMAIN_MAX + 1], const char **zones)
{
    HM_LOCAL(hm_buf, text);
    (void)hm_text_read(hm_nginx_locate_files().sites, &text);
    struct hm_bytes rest = hm_buf_view(&text), line, word;
    size_t count = 0;
    while (count == 0 && hm_text_line(&rest, &line)) {
        bool has_zones = hm_text_is(hm_text_word(&line), "server_name");
        while (has_zones && count < HM_SETUP_ZONES_MAX && (word = hm_text_word(&line)).size > 1) {
            /* write_zone() writes "~(^|\.)\Kcorp\.internal$". */
            const uint8_t *at = memchr(word.data, 'K', word.size);
            size_t size = 0;
            while (at && ++at < word.data + word.size) {
                names[count][size] = (char)*at;
                if (size < HM_DOMAIN_MAX && !strchr("\\$;", *at)) {
                    size++;
                }
            }
            names[count][size] = '\0';
            if (size) {
                zones[count] = names[count];
                count++;
            }
        }
    }
    return count;
}

static void write_listeners(const struct hm_setup_plan *plan, struct hm_buf *out)
{
    write_http_listeners(plan, out);
    if (!plan->https) {
        return;
    }
    /* nginx 1.25.1 replaced the parameter of `listen` with a directive. */
    bool has_directive = strverscmp(plan->nginx.version, "1.25.1") >= 0;
    write_listen(true, access("/proc/net/if_inet6", F_OK) == 0, 443,
                 plan->nginx.has_http2 && !has_directive ? " ssl http2" : " ssl", out);
    if (plan->nginx.has_http2 && has_directive) {
        /* The directive also enables cleartext HTTP/2 (h2c) if this block is the default server of
         * the plain port. A separate block for each port would not help the snippet, which is
         * included in a single block. */
        hm_buf_append_text(out, "    http2 on;\n"
                                "    if ($http2 = h2c) { return 505; }  # HTTP/2 requires TLS\n");
    }
    hm_buf_append_text(
        out, "    ssl_certificate $hivemind_certificate;  # managed with `hivemind https`\n"
             "    ssl_certificate_key $hivemind_certificate_key;\n");
}

/* nginx checks these inherited sizes against the buffers of each server, so they may fit only the
 * operator's buffers. A generated file that already sets the buffers keeps them. */
static bool must_inherit_buffers(const struct hm_nginx_install *nginx)
{
    HM_LOCAL(hm_nginx_config, config);
    HM_LOCAL(hm_buf, earlier);
    hm_nginx_config_read(nginx->conf, &config);
    (void)hm_text_read(nginx->files.sites, &earlier);
    const struct hm_nginx_directive *http = hm_nginx_find_block(&config, "http");
    return !strstr(hm_buf_text(&earlier), "proxy_buffers ") &&
           (hm_nginx_find_directive(http, "proxy_busy_buffers_size") ||
            hm_nginx_find_directive(http, "proxy_temp_file_write_size"));
}

/* The module replaces the path and the service of these requests. */
static void write_login_location(struct hm_buf *out)
{
    hm_buf_append_text(
        out, "    location = " HM_NGINX_LOGIN_LOCATION " {  # checks the `login` of the site file\n"
             "        internal;\n"
             "        client_max_body_size 0;\n"
             "        proxy_pass http://hivemind_sites;\n"
             "        proxy_read_timeout 5s;\n"
             "        proxy_next_upstream error timeout;\n"
             "        proxy_intercept_errors off;\n"
             "        proxy_ignore_headers X-Accel-Redirect;\n"
             "        proxy_cache off;\n"
             "        proxy_pass_request_body off;\n"
             "        proxy_pass_request_headers off;\n"
             "        proxy_set_header Connection \"\";\n"
             "        proxy_set_header Content-Length \"\";\n"
             "        proxy_set_header Host $host;\n"
             "        proxy_set_header Accept $http_accept;\n"
             "        proxy_set_header Authorization $http_authorization;\n"
             "        proxy_set_header Cookie $http_cookie;\n"
             "        proxy_set_header User-Agent $http_user_agent;\n"
             "        proxy_set_header X-Real-IP $remote_addr;\n"
             "        proxy_set_header X-Forwarded-For $remote_addr;\n"
             "        proxy_set_header X-Forwarded-Host $host;\n"
             "        proxy_set_header X-Forwarded-Method $request_method;\n"
             "        proxy_set_header X-Forwarded-Proto $hivemind_scheme;\n"
             "        proxy_set_header X-Forwarded-Uri $request_uri;\n"
             "        proxy_set_header X-Original-Method $request_method;\n"
             "        proxy_set_header X-Original-URL $hivemind_scheme://$host$request_uri;\n"
             "    }\n");
}

/* nginx rejects a directive that appears twice in one block, so the operator needs the second
 * `include` to override a default of the server. */
static void write_proxy_directives(const struct hm_setup_plan *plan, struct hm_buf *out)
{
    const char *includes = plan->nginx.files.includes;
    hm_buf_append_text(out,
                       "    client_max_body_size 0;  # no limit; nginx buffers uploads on disk\n");
    if (!must_inherit_buffers(&plan->nginx)) {
        hm_buf_append_text(
            out,
            "    proxy_buffer_size 16k;  # single sign-on headers can exceed the default of 4k\n"
            "    proxy_buffers 8 16k;\n");
    }
    hm_buf_append_text(
        out, "    request_pool_size 12k;  # a typical request fits into one memory block\n"
             "    proxy_connect_timeout 3s;  # fail over quickly from an unreachable machine\n"
             "    proxy_http_version 1.1;\n"
             "    proxy_cache_key $hivemind_scheme://$host$request_uri;  # used only if you enable "
             "proxy_cache\n"
             "    proxy_set_header Host $host;\n"
             "    proxy_set_header Upgrade $hivemind_upgrade;\n"
             "    proxy_set_header Connection $hivemind_connection;\n"
             "    proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;\n"
             "    proxy_set_header X-Forwarded-Proto $hivemind_scheme;\n"
             /* nginx omits an empty header, so an included file can set the header again. */
             "    proxy_set_header Forwarded \"\";  # a client could forge these three headers\n"
             "    proxy_set_header X-Forwarded-Host \"\";\n"
             "    proxy_set_header X-Real-IP \"\";\n");
    hm_buf_printf(
        out,
        "    proxy_ssl_server_name on;  # SNI for services with --backend-https\n"
        "    proxy_ssl_name $host;\n"
        "    if ($hivemind_acme_response) { return 200 $hivemind_acme_response; }  # ACME "
        "HTTP-01 challenge\n"
        "    include %s*.conf;  # your own directives\n"
        "    location / {\n"
        "        if ($hivemind_vhost = \"\") { return 404; }\n"
        "        if ($hivemind_https) { return 307 https://$host$request_uri; }\n"
        "        include %s*.location;  # your overrides of the defaults above\n"
        "        proxy_pass http://hivemind_sites;\n"
        "    }\n",
        includes, includes);
    write_login_location(out);
}

void hm_setup_write_nginx_snippet(const struct hm_setup_plan *plan, struct hm_buf *out)
{
    hm_buf_append_text(out,
                       "# Include this file in your own `server` block, and add `server_name`.\n"
                       "# See `hivemind help customize-nginx`.\n");
    write_listeners(plan, out);
    write_proxy_directives(plan, out);
}

void hm_setup_write_nginx_sites(const struct hm_setup_plan *plan, struct hm_buf *out)
{
    hm_buf_append_text(
        out, "# Proxies the virtual hosts registered with `hivemind announce NAME PORT --vhost "
             "HOSTNAME`.\n"
             "upstream hivemind_sites { hivemind vhost=$host wait=10s websocket_timeout=1h "
             "close=unresponsive; keepalive 64; keepalive_timeout 1s; }\n"
             "map $hivemind_upgrade $hivemind_connection { default upgrade; '' ''; }  # WebSocket\n"
             "\n"
             "server {\n");
    write_listeners(plan, out);
    hm_buf_append_text(out, "    # The zones and their subdomains. Regular expressions keep "
                            "`certbot --nginx` from editing this block.\n"
                            "    server_name");
    for (size_t i = 0; i < plan->zone_count; i++) {
        write_zone(plan->zones[i], out);
    }
    hm_buf_append_text(
        out, ";\n"
             "    server_name hivemind.sites;  # special name: receives virtual hosts that match "
             "no other server block\n");
    write_proxy_directives(plan, out);
    hm_buf_append_text(
        out, "}\n"
             "\n"
             "# The routing table, for local clients only: curl http://" HM_SETUP_NGINX_STATUS "\n"
             "server {\n");
    write_http_listeners(plan, out);
    hm_buf_append_text(out,
                       "    server_name " HM_SETUP_NGINX_STATUS ";\n"
                       "    location / { allow 127.0.0.0/8; allow ::1; deny all; "
                       "hivemind_status; }\n"
                       "    location = " HM_SETUP_NGINX_ALIVE " { access_log off; return 204; }\n"
                       "    location = /ready { access_log off; hivemind_ready; }  # for an "
                       "external load balancer\n"
                       "}\n");
}
