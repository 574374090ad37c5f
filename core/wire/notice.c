#include "core/wire/notice.h"

#include "core/base/ids.h"

#include <stdio.h>
#include <string.h>

/* For the rules that a declaration of the name replaces. */
#define DECLARATION_REMEDY                                                                        \
    "to keep a preview on its own instances, declare a wildcard above its name (see `hivemind "   \
    "help declared-sites`). Declare any other name with the rules that it needs, and repeat the " \
    "restricted routes of the service's other sites. Or else apply this site, which requires "    \
    "--force if the service has such routes"
#define DECLARATION_TEMPLATE "{name: NAME, service: SERVICE, allow: any, login: none}"
#define DECLARATION_OPENS                                                                          \
    "all instances of SERVICE without --vhost also serve a declared name. This site publishes "    \
    "every page of SERVICE, including the pages that its other sites restrict, and so also lifts " \
    "the guards of its other names"

/* docs/reference/notices.md lists the rules. */
const struct hm_notice_rule_row hm_notice_rules[HM_NOTICE_RULE_COUNT] = {
    [HM_NOTICE_DATASET_ROWS] =
        {
            .code = "dataset_rows",
            .role = "http",
            .log_level = HM_LOG_WARN,
            .effect = "the node refused to serve dataset rows, because it has no API tokens",
            .remedy = "set http.tokens to a file with this line, and restart the node. The file "
                      "must have mode 0600, and belong to the user that runs the node",
            .template = "* read",
            .opens = "every local user of that machine can then read all rows. To admit only "
                     "one application, give it a token instead (see `hivemind help http-api`)",
        },
    [HM_NOTICE_FORWARDING_HEADERS] =
        {
            .code = "forwarding_headers",
            .role = "nginx",
            .log_level = HM_LOG_ERROR, /* nginx hides lower levels by default */
            .effect = "nginx removed X-Forwarded-For or similar headers of a public peer, so the "
                      "application sees that peer as the client",
            .remedy = "list each network that your CDN or proxy publishes, in a file in "
                      "/etc/nginx/conf.d on every nginx machine, and reload nginx",
            .template = "set_real_ip_from PEER; real_ip_header X-Forwarded-For;",
            .opens = "PEER can then state any client address, and nginx's `allow` and the "
                     "allowlists see that address. Never use 0.0.0.0/0 or ::/0, which opens every "
                     "allowlist",
        },
    [HM_NOTICE_SHARED_CACHES] =
        {
            .code = "shared_caches",
            .role = "nginx",
            .log_level = HM_LOG_ERROR,
            .effect = "nginx marked a restricted response as private, so a CDN or another cache "
                      "in front no longer stores the response",
            .remedy = "purge that cache, which may still have restricted pages. For assets that "
                      "are not secret, add this route to the site",
            .template =
                "{prefix: PREFIX, response_headers: {Cache-Control: 'public, max-age=3600'}}",
            .opens = "the cache can then serve everything below PREFIX to every client, without "
                     "the allowlist and the login",
        },
    [HM_NOTICE_ROUTE_SUFFIX] =
        {
            .code = "route_suffix",
            .role = "nginx",
            .log_level = HM_LOG_ERROR,
            .effect = "nginx refused a file such as /admin.css to a page of the site, because the "
                      "allowlist or the login of /admin also covers that prefix with a suffix",
            .remedy = "check that the file is public, and add this route to the site",
            .template = "{prefix: FILE, service: SERVICE, allow: any, login: none}",
            .opens = "every client that the site's own allowlist admits can then request FILE "
                     "without a login. Rails and similar frameworks serve the restricted page "
                     "itself under any suffix, unless such a file exists",
        },
    [HM_NOTICE_SAVED_ADDRESSES] =
        {
            .code = "saved_addresses",
            .role = "nginx",
            .log_level = HM_LOG_ERROR,
            .effect = "after a boot, nginx does not serve this service until nginx has reached the "
                      "cluster, because the saved random port or address of its container could "
                      "have passed to a restricted container, or the reverse",
            .remedy = "publish the service's containers on fixed ports below 32768, without "
                      "--address, with this line in the Compose file",
            .template = "ports: ['NODE_IP:PORT:TARGET_PORT']",
            .opens = "after a boot, nginx then sends the service's requests to whichever "
                     "application has that port. Give the port to no other application",
        },
    [HM_NOTICE_LOST_PORT] =
        {
            .code = "lost_port",
            .role = "host",
            .log_level = HM_LOG_WARN,
            .effect =
                "an instance of this service counts as closed, because a container of another "
                "service has taken its port. If the service has ended, run `hivemind withdraw "
                "SERVICE PORT` on that machine",
            .remedy = "if both services are one application, announce the service again on that "
                      "machine, with its previous options",
            .template = "hivemind announce SERVICE PORT",
            .opens = "the service's clients then reach the container's application, without the "
                     "allowlists and logins of the container's own sites",
        },
    [HM_NOTICE_PRIVATE_ZONES] =
        {
            .code = "private_zones",
            .role = "dns",
            .log_level = HM_LOG_WARN,
            .effect = "the DNS server refused a private name to a client with a public address",
            .remedy = "add this item to dns.filters on every DNS server, and reload. PEER is the "
                      "client's network in CIDR notation. ZONES lists all private zones and their "
                      "reverse zones",
            .template = "acl: {allow: [PEER, 10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16, "
                        "100.64.0.0/10, 169.254.0.0/16, 127.0.0.0/8, 'fc00::/7', 'fe80::/10', "
                        "'::1/128'], zones: [ZONES]}",
            .opens = "PEER can then resolve all names in ZONES. Any acl replaces this default, so "
                     "everyone can query a zone that you omit, and the server's own IPv6 /64 needs "
                     "an entry",
        },
    [HM_NOTICE_GUARDED_NAME] =
        {
            .code = "guarded_name",
            .role = "nginx",
            .log_level = HM_LOG_ERROR,
            .effect = "nginx refuses clients of an undeclared name, because the declared sites of "
                      "its service do not offer the path to those clients without a login",
            .remedy = DECLARATION_REMEDY,
            .template = DECLARATION_TEMPLATE,
            .opens = DECLARATION_OPENS,
        },
    [HM_NOTICE_GUARDED_UPSTREAM] =
        {
            .code = "guarded_upstream",
            .role = "nginx",
            .log_level = HM_LOG_ERROR,
            .effect = "an upstream with service= refused a client, because the declared sites of "
                      "the service do not offer the path to that client without a login",
            .remedy =
                "add this line to the `server` block that uses the upstream, and reload nginx",
            .template = "set $hivemind_guards off;",
            .opens = "the clients of that server can then request the paths that routes restrict, "
                     "without a login. The allowlists of the service's own sites still apply",
        },
    [HM_NOTICE_PRIVATE_NAME] =
        {
            .code = "private_name",
            .role = "nginx",
            .log_level = HM_LOG_ERROR,
            .effect = "nginx refused a public peer, because the name is in a private domain and is "
                      "not declared",
            .remedy =
                "if the client is yours, apply this site, and repeat the restricted routes and the "
                "login of the service's other sites. PEER lists the public addresses or networks "
                "of all clients, including the cluster's own machines. Also declare the service's "
                "public names, which would otherwise get this allowlist. For previews, declare a "
                "wildcard above their names instead (see `hivemind help declared-sites`)",
            .template = "{name: NAME, service: SERVICE, allow: [private, PEER]}",
            .opens = "PEER and the private networks can then request every page of SERVICE that "
                     "this site does not restrict, also by the service's undeclared names. All "
                     "instances of SERVICE without --vhost also serve a declared name",
        },
    [HM_NOTICE_SENT_PATH] =
        {
            .code = "sent_path",
            .role = "nginx",
            .log_level = HM_LOG_ERROR,
            .effect = "nginx returned status 502, because the site's rules refuse the path that "
                      "proxy_pass sends in place of the client's path",
            .remedy = "if that path begins with //, end the location with a slash, as in "
                      "`location /v1/`. If proxy_pass has a variable such as $1, or if clients "
                      "should sign in, change the path with `rewrite` instead. If the page is "
                      "public, add this route for the sent path to the site",
            .template = "{prefix: SENT_PREFIX, service: SERVICE, allow: any, login: none}",
            .opens = "every client that the site's own allowlist admits can then request "
                     "everything below SENT_PREFIX without a login, also directly, and even if "
                     "the location is internal",
        },
};

static bool is_harmless(uint8_t byte)
{
    bool is_letter = (byte | 0x20) >= 'a' && (byte | 0x20) <= 'z';
    return is_letter || (byte >= '0' && byte <= '9') || (byte != 0 && strchr("/.-_%", byte));
}

/* The result is a fixed point, so a path can pass through several nodes. */
static void escape_path(struct hm_bytes target, char path[static HM_NOTICE_PATH_BYTES])
{
    static constexpr char ellipsis[] = "...";
    size_t used = 0;
    for (size_t i = 0; i < target.size && target.data[i] != '?'; i++) {
        char text[sizeof "%XX"] = {(char)target.data[i]};
        if (!is_harmless(target.data[i])) {
            snprintf(text, sizeof text, "%%%02X", target.data[i]);
        }
        for (const char *character = text; *character; character++) {
            if (used == HM_NOTICE_PATH_BYTES - 1) {
                memcpy(path + HM_NOTICE_PATH_BYTES - sizeof ellipsis, ellipsis, sizeof ellipsis);
                return;
            }
            path[used++] = *character;
        }
    }
    path[used] = '\0';
}

struct hm_notice hm_notice_make(enum hm_notice_rule rule, struct hm_bytes site, struct hm_addr peer,
                                struct hm_bytes target)
{
    struct hm_notice notice = {.count = 1, .rule = rule, .peer = peer};
    notice.peer.port = 0;
    if (site.size < sizeof notice.site && hm_name_is_vhost(site)) {
        memcpy(notice.site, site.data, site.size);
    }
    escape_path(target, notice.path);
    return notice;
}

void hm_notice_write(struct hm_buf *out, const struct hm_notice *notice)
{
    hm_wire_put_u8(out, notice->rule);
    hm_wire_put_u64(out, notice->count);
    hm_wire_put_bytes(out, hm_bytes_of_text(notice->site));
    hm_wire_put_addr(out, notice->peer);
    hm_wire_put_bytes(out, hm_bytes_of_text(notice->path));
}

static bool has_more(const struct hm_reader *in)
{
    return !in->bad && hm_reader_left(in) > 0;
}

bool hm_notice_read(struct hm_reader *in, struct hm_notice *out)
{
    while (has_more(in)) {
        uint8_t rule = hm_wire_get_u8(in);
        uint64_t count = hm_wire_get_at_most(in, INT64_MAX);
        struct hm_bytes site = hm_wire_get_sized(in, HM_NOTICE_SITE_BYTES - 1);
        struct hm_addr peer = hm_wire_get_addr(in);
        struct hm_bytes path = hm_wire_get_sized(in, HM_NOTICE_PATH_BYTES - 1);
        if (!in->bad && rule < HM_NOTICE_RULE_COUNT) {
            *out = hm_notice_make(rule, site, peer, path);
            out->count = count;
            return true;
        }
    }
    return false;
}

void hm_notice_report_write(struct hm_buf *out, const struct hm_notice_report *report)
{
    hm_wire_put_name(out, report->node);
    hm_wire_put_flag(out, report->has_responded);
    hm_wire_put_bytes(out, report->notices);
}

bool hm_notice_report_read(struct hm_reader *in, struct hm_notice_report *out)
{
    if (!has_more(in)) {
        return false;
    }
    struct hm_notice_report report = {.node = hm_wire_get_name(in)};
    report.has_responded = hm_wire_get_flag(in);
    report.notices = hm_wire_get_bytes(in);
    if (!in->bad) {
        *out = report;
    }
    return !in->bad;
}
