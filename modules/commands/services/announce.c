/* `hivemind announce`: announces a service of this host, and waits until DNS and nginx serve it. */
#include "core/base/words.h"
#include "core/io/machine/http_probe.h"
#include "core/io/os/interface_addresses.h"
#include "core/service/availability.h"
#include "core/service/dropped_settings.h"
#include "core/service/rule_tags.h"
#include "core/service/site_selection.h"
#include "core/service/site_settings.h"
#include "core/service/tags/check_tag.h"
#include "core/service/tags/internal_tags.h"
#include "core/service/tags/relay_tag.h"
#include "core/service/traffic_split.h"
#include "core/wire/message.h"
#include "modules/commands/services/block_options.h"
#include "modules/commands/services/commands.h"
#include "modules/commands/services/declared_services.h"
#include "modules/commands/services/health_wait.h"
#include "modules/commands/services/propagation_output.h"
#include "modules/commands/services/setting_warnings.h"
#include "modules/lib/output/show.h"

#include <hivemind/dns_requests.h>
#include <hivemind/sites.h>

#include <stdio.h>
#include <sys/stat.h>

#define TTL_S_MAX (7 * 24 * 3600)
#define LOOP_MS   1000

enum {
    KEY_WEIGHT = 0x200,
    KEY_TTL,
    KEY_TAKE,
    KEY_CHECK,
    KEY_LABEL,
    KEY_ADDRESS,
    KEY_INTERNAL,
    KEY_STICKY,
    KEY_BACKEND_HTTPS,
    KEY_BACKUP,
    KEY_UDP
};

#define CHECK_COMMANDS_MAX 16u

struct arguments {
    struct hm_announce announce;
    struct hm_label tags[HM_TAGS_MAX];
    struct hm_domain vhosts[HM_VHOSTS_MAX];
    const char *commands[CHECK_COMMANDS_MAX]; /* the values of --check that are commands */
    uint32_t command_count;
    bool takes_over;
    struct hm_block_options block;
};

static const struct argp_option options[] = {
    {"vhost", 'H', "NAME", 0,
     "Publish the service under NAME without a site file: for a preview, or for a public site "
     "without routes, allowlists or logins. Can be repeated"},
    HM_OPTION_TO,
    HM_OPTION_FILES,
    HM_OPTION_SPA,
    HM_OPTION_PHP,
    HM_OPTION_HIDE,
    {"internal", KEY_INTERNAL, 0, 0,
     "Serve the virtual hosts only while the site file gives them an IP allowlist"},
    {"sticky", KEY_STICKY, "COOKIE", OPTION_ARG_OPTIONAL,
     "Keep each client on one instance (sticky sessions). COOKIE is a comma-separated list of an "
     "optional cookie name, samesite=lax|strict|none, domain=DOMAIN and path=PATH"},
    {"backend-https", KEY_BACKEND_HTTPS, 0, 0,
     "Proxy requests to the service with HTTPS, without verifying its certificate"},
    {"backup", KEY_BACKUP, 0, 0,
     "Use this instance in nginx and DNS only while no other instance is healthy"},
    {"udp", KEY_UDP, 0, 0, "PORT is a UDP port: publish the SRV record below _udp, not _tcp"},
    {"tag", 't', "WORD", 0, "Add a tag, which can be any text; can be repeated"},
    {"weight", KEY_WEIGHT, "N", 0,
     "Share of the traffic relative to other instances, 1 to 655 (default: 1)"},
    {"check", KEY_CHECK, "CHECK", 0,
     "Health check: /PATH (HTTP request), https/PATH (HTTPS request), tcp (TCP connection), "
     "grpc[/SERVICE] (gRPC health protocol), none, or a 'COMMAND' that must exit with code 0 (root "
     "only). To check a different port, use :8008/PATH, https:8443/PATH, tcp:8008 or "
     "grpc:8008[/SERVICE]. The Host header is the first --vhost, or else the address and port. "
     "http://NAME[:PORT]/PATH, or the same with https, sends NAME as the Host header and the TLS "
     "server name, but still connects to the instance. Can be repeated; all checks must pass. "
     "By default, the instance fails if its port was open and then stays closed for a second"},
    {"address", KEY_ADDRESS, "IP", 0,
     "IP address of the service, if it differs from the address of this node (root only)"},
    {"ttl", KEY_TTL, "TIME", 0,
     "Withdraw the service if it is not announced again within TIME, or if the node fails. "
     "Restarting the node does not withdraw the service"},
    {"take-over", KEY_TAKE, 0, 0,
     "Take over virtual hosts that are reserved for another service. A reservation lasts for a day "
     "after that service is withdrawn. Use PORT 0 if the service runs only on other machines"},
    {"force", HM_KEY_FORCE_CHANGE, 0, 0,
     "Replace an announcement even if a declared site or route loses its last working instance, or "
     "if the traffic split then lists no working instance of a service, site or route"},
    HM_OPTION_WAIT_HEALTHY,
    {"label", KEY_LABEL, 0, OPTION_HIDDEN,
     "Print the encoded announcement (used internally to parse container labels)"},
    {0},
};

static void add_tag(struct arguments *own, const char *option, const char *text,
                    struct argp_state *state)
{
    struct hm_announce *announce = &own->announce;
    if (!hm_tag_is_valid(hm_bytes_of_text(text))) {
        argp_error(state, "%s %s" HM_NO_TAG, option, text);
    }
    HM_LOCAL(hm_buf, why);
    if (hm_tag_is_removed(hm_bytes_of_text(text), &why)) {
        argp_error(state, "%s", hm_buf_text(&why));
    }
    if (!hm_tags_add(own->tags, &announce->tags_count, text)) {
        argp_error(state, "%s %s: " HM_TOO_MANY_TAGS, option, text, HM_TAGS_MAX);
    }
}

static void add_vhost(struct arguments *own, char *text, struct argp_state *state)
{
    if (own->announce.vhosts_count == HM_VHOSTS_MAX) {
        argp_error(state, "--vhost %s: a service can have at most %u virtual hosts", text,
                   HM_VHOSTS_MAX);
    }
    own->vhosts[own->announce.vhosts_count++].name = hm_option_domain(state, text, "--vhost");
}

/* Returns true if `path` is an existing file, and so a command rather than an HTTP path. */
static bool is_program(const char *path)
{
    struct stat file;
    return stat(path, &file) == 0 && S_ISREG(file.st_mode);
}

/* Stores the check as a tag, unless it is a command. */
static void add_check(struct arguments *own, const char *text, struct argp_state *state)
{
    struct hm_check_tag check;
    bool is_url = hm_check_is_url(text);
    bool is_valid =
        is_url ? hm_check_tag_read_url(text, &check) : hm_check_tag_read_value(text, &check);
    if (!is_valid && is_url) {
        argp_error(state,
                   "invalid --check %s: use http[s]://NAME[:PORT]/PATH, where NAME is the domain "
                   "name for the Host header. A check always connects to the instance, so omit an "
                   "IP address, as in /PATH or :8008/PATH",
                   text);
    }
    if (!is_valid && strncmp(text, "grpc:", strlen("grpc:")) == 0) {
        argp_error(state,
                   "invalid --check %s: use grpc[:PORT][/SERVICE], with a port from 1 to 65535",
                   text);
    }
    if (!is_valid || check.kind == HM_CHECK_REPORTED || is_program(text)) {
        if (own->command_count == CHECK_COMMANDS_MAX) {
            argp_error(state,
                       "a service can have at most %u check commands; combine them in a script",
                       CHECK_COMMANDS_MAX);
            return;
        }
        own->commands[own->command_count++] = text;
        return;
    }
    HM_LOCAL(hm_buf, tag);
    hm_check_tag_write(&check, &tag);
    add_tag(own, "--check", hm_buf_text(&tag), state);
}

/* Appends one shell command that succeeds if all check commands succeed. */
static void join_commands(const struct arguments *own, struct hm_buf *out)
{
    if (own->command_count == 1) {
        hm_buf_append_text(out, own->commands[0]);
        return;
    }
    for (uint32_t i = 0; i < own->command_count; i++) {
        hm_buf_append_text(out, i ? " && /bin/sh -c " : "/bin/sh -c ");
        hm_text_put_word(out, own->commands[i]);
    }
}

static void parse_option(struct hm_invocation *invocation, int key, char *text,
                         struct argp_state *state)
{
    struct arguments *own = invocation->own;
    struct hm_announce *announce = &own->announce;
    HM_LOCAL(hm_buf, tag);
    switch (key) {
    case 'H':
        add_vhost(own, text, state);
        break;
    case KEY_INTERNAL:
        add_tag(own, "--internal", HM_INTERNAL_TAG, state);
        break;
    case KEY_STICKY:
        hm_buf_printf(&tag, HM_STICKY_TAG "%s%s", text ? "=" : "", text ? text : "");
        add_tag(own, "--sticky", hm_buf_text(&tag), state);
        break;
    case KEY_BACKEND_HTTPS:
        add_tag(own, "--backend-https", HM_BACKEND_HTTPS_TAG, state);
        break;
    case KEY_BACKUP:
        add_tag(own, "--backup", HM_BACKUP_TAG, state);
        break;
    case KEY_UDP:
        add_tag(own, "--udp", HM_UDP_TAG, state);
        break;
    case 't':
        add_tag(own, "--tag", text, state);
        break;
    case KEY_CHECK:
        add_check(own, text, state);
        break;
    case HM_KEY_HIDE:
        hm_block_options_add_hidden(&own->block, text, state);
        break;
    case ARGP_KEY_END:
        if (invocation->words[0] && !hm_invocation_option(invocation, KEY_LABEL)) {
            hm_block_options_suggest_port(invocation, state);
        }
        break;
    case KEY_ADDRESS:
        hm_buf_printf(&tag, HM_ADDRESS_TAG "%.50s", text);
        add_tag(own, "--address", hm_buf_text(&tag), state);
        break;
    case KEY_WEIGHT:
        announce->weight =
            (uint16_t)(hm_option_number(state, text, "--weight", 1, 655) * HM_SHOW_WEIGHT_UNIT);
        break;
    case KEY_TAKE:
        own->takes_over = true;
        break;
    case KEY_TTL:
        announce->ttl_s = hm_option_duration(state, text, "--ttl") / 1000;
        if (announce->ttl_s < 1 || announce->ttl_s > TTL_S_MAX) {
            argp_error(state, "--ttl must be between 1s and 7d, not '%s'", text);
        }
        break;
    }
}

static void check_site_settings(const struct hm_announce *announce, struct argp_state *state)
{
    HM_LOCAL(hm_buf, why);
    const struct hm_service instance = {.tags = announce->tags,
                                        .tags_count = announce->tags_count,
                                        .vhosts = announce->vhosts,
                                        .vhosts_count = announce->vhosts_count};
    if (!hm_site_settings_are_valid(&instance, &why)) {
        argp_error(state, "%s", hm_buf_text(&why));
    }
}

static void check_announce(struct hm_invocation *invocation, struct argp_state *state)
{
    struct arguments *own = invocation->own;
    own->announce.service = hm_option_service(state, invocation->words[0]);
    own->announce.port = (uint16_t)hm_option_number(state, invocation->words[1], "PORT",
                                                    own->takes_over ? 0 : 1, 65535);
    own->announce.tags = own->tags;
    own->announce.vhosts = own->vhosts;
    own->announce.timeout_ms = invocation->options.timeout_ms;
    hm_block_options_read(invocation, state, &own->announce, &own->block);
    if (own->block.definition.kind != HM_BLOCK_NONE &&
        hm_invocation_option(invocation, KEY_LABEL)) {
        argp_error(state, "a container label cannot configure nginx. Run `hivemind announce` with "
                          "these options as root");
    }
    check_site_settings(&own->announce, state);
    hm_health_wait_check_option(invocation, state);
    if (hm_invocation_option(invocation, HM_KEY_WAIT_HEALTHY) &&
        (own->announce.port == 0 || hm_invocation_option(invocation, KEY_LABEL))) {
        argp_error(state, "--wait-healthy cannot be used with PORT 0 or in a container label");
    }
    if (hm_invocation_option(invocation, KEY_INTERNAL) && own->announce.vhosts_count == 0) {
        argp_error(state, "--internal needs --vhost: nginx restricts access to virtual hosts, not "
                          "to ports");
    }
    if (own->takes_over && own->announce.vhosts_count == 0) {
        argp_error(state, "--take-over needs --vhost to specify the virtual hosts to take over");
    }
    if (own->announce.port == 0 && (own->announce.tags_count || own->announce.weight ||
                                    own->announce.ttl_s || own->command_count)) {
        argp_error(
            state,
            "PORT 0 only takes over the virtual hosts and does not announce an instance. Use other "
            "options, such as --internal, on the machines that announce the service");
    }
    struct hm_addr address = hm_tags_address(own->tags, own->announce.tags_count);
    if (own->command_count && (own->announce.ttl_s || !hm_addr_is_none(&address))) {
        argp_error(state, "--ttl and --address cannot be combined with a check command");
    }
}

static int take_over_vhosts(struct hm_invocation *invocation, const struct hm_announce *announce)
{
    struct hm_message reply;
    struct hm_message request =
        HM_MSG(takeover, .service = announce->service, .vhosts = announce->vhosts,
               .vhosts_count = announce->vhosts_count, .timeout_ms = announce->timeout_ms);
    return hm_client_answer(&invocation->client, &request, announce->timeout_ms, HM_MSG_answer,
                            &reply);
}

/* ---- hints ---- */

static bool has_role(const struct hm_change_report *report, const char *role)
{
    return HM_FIND(report->serving, report->serving_count, serving,
                   hm_name_is(&serving->role, role) && serving->total) != NULL;
}

/* Returns true if a declared site or route leads to a service whose instances have no virtual host.
 */
static bool is_declared_target(struct hm_invocation *invocation, const struct hm_name *service)
{
    struct hm_message reply;
    struct hm_label selected = {*service};
    const struct hm_message query = HM_MSG(instances_page_query, .services = &selected,
                                           .services_count = 1, .with_vhosts = true);
    return hm_hint_query(&invocation->client, &query, HM_MSG_instances_reply, &reply) &&
           reply.instances_reply.instances_count > 0;
}

/* Another host may have given the service its virtual host, so only a single instance gets the
 * hint. */
static void hint_at_site(struct hm_invocation *invocation, struct hm_announce_listings *listings)
{
    if (hm_announce_listings_sample(listings)->instances_count == 1 &&
        !is_declared_target(invocation, &listings->service)) {
        puts("  to publish the service through nginx, declare a site: see `hivemind help "
             "declared-sites`");
    }
}

/* Warns of the settings that a service with a block or a check command has dropped. The node cannot
 * report those settings, because the service is replaced by a reload of the configuration. */
static void warn_dropped_by_reload(const struct hm_instance_view *before,
                                   const struct hm_announce *now, bool are_sites_declared)
{
    HM_LOCAL(hm_buf, warning);
    const struct hm_announce previous = {.weight = before->weight,
                                         .tags = before->tags,
                                         .tags_count = before->tags_count,
                                         .vhosts = before->vhosts,
                                         .vhosts_count = before->vhosts_count};
    hm_dropped_settings_describe(&previous, now, are_sites_declared, &warning);
    if (warning.size) {
        hm_print_error("warning: %s", hm_buf_text(&warning));
    }
}

/* Warns when nginx itself listens on the announced port, and has no `server` for a virtual host. */
static void warn_loop(const struct hm_announce *announce, const struct hm_addr *addr)
{
    struct hm_http_reply reply;
    char host[256];
    for (uint32_t i = 0; i < announce->vhosts_count; i++) {
        struct hm_bytes name = announce->vhosts[i].name;
        snprintf(host, sizeof host, "%.*s", HM_TEXT(name));
        if (hm_http_probe_status(addr, host, "/", LOOP_MS, &reply) != HM_OK) {
            return;
        }
        if (reply.loops) {
            hm_print_error(
                "warning: port %u belongs to nginx, which has no `server` block for %s and "
                "would proxy requests to itself. Add a `server` block, or announce the "
                "port of the application",
                addr->port, host);
        }
    }
}

/* An unlisted instance is usual before a canary, but must not be mistaken for a live one. */
static void note_split(struct hm_announce_listings *listings, const struct hm_announce *announce)
{
    const struct hm_split split = hm_announce_listings_split(listings);
    if (hm_split_excludes(&split, announce->tags, announce->tags_count)) {
        printf("  nginx sends no requests to this instance until `hivemind split %s` lists one of "
               "its tags\n",
               announce->service.text);
    }
}

/* Returns true if both instances have virtual hosts, but none in common. */
static bool has_other_sites(const struct hm_instance_view *one,
                            const struct hm_instance_view *other)
{
    bool fits = one->vhosts_count == 0 || other->vhosts_count == 0;
    HM_EACH(one->vhosts, one->vhosts_count, site) {
        fits = fits || HM_FIND(other->vhosts, other->vhosts_count, its,
                               hm_bytes_equal(its->name, site->name));
    }
    return !fits;
}

/* Warns if another machine announces the same service name with different virtual hosts. */
static void warn_mixed(struct hm_announce_listings *listings, const struct hm_announce *announce,
                       const struct hm_addr *addr)
{
    const struct hm_instance_view own = {.vhosts = announce->vhosts,
                                         .vhosts_count = announce->vhosts_count};
    if (own.vhosts_count) {
        const struct hm_instances_reply *sample = hm_announce_listings_sample(listings);
        const struct hm_instance_view *other =
            HM_FIND(sample->instances, sample->instances_count, one,
                    !hm_addr_equal(&one->addr, addr) && has_other_sites(&own, one));
        if (other) {
            hm_print_error(
                "warning: %s on %s has a different virtual host, %.*s. nginx routes each "
                "virtual host to its own instances, but a lookup of service %s returns "
                "both. If these are different applications, use different service names",
                announce->service.text, other->host.text, HM_TEXT(other->vhosts->name),
                announce->service.text);
        }
    }
}

/* Sends the service's names to role dns, and prints the response. Returns false if it is empty. */
static bool report_name_conflicts(struct hm_invocation *invocation,
                                  const struct hm_announce *announce, uint32_t number)
{
    HM_LOCAL(hm_buf, names);
    struct hm_message query;
    struct hm_message reply;
    struct hm_bytes line;
    bool has_printed = false;
    hm_buf_printf(&names, "%s\n", announce->service.text);
    for (uint32_t i = 0; i < announce->vhosts_count; i++) {
        hm_buf_append(&names, announce->vhosts[i].name.data, announce->vhosts[i].name.size);
        hm_put_u8(&names, '\n');
    }
    query = HM_MSG(role_call, .role = hm_name_of("dns"), .number = number,
                   .timeout_ms = invocation->client.timeout_ms / 2, .body = hm_buf_view(&names));
    if (hm_hint_query(&invocation->client, &query, HM_MSG_answer, &reply) &&
        reply.answer.status == HM_OK) {
        while (hm_text_line(&reply.answer.data, &line)) {
            hm_print_error("%.*s", HM_TEXT(line));
            has_printed = true;
        }
    }
    return has_printed;
}

/* Writes the encoded announcement of a container label, for the container reader. */
static int write_label(const struct arguments *own)
{
    HM_LOCAL(hm_buf, bytes);
    if (own->takes_over || own->command_count || own->announce.ttl_s) {
        hm_print_error(
            "--take-over, --ttl and check commands are not supported in container labels");
        return EXIT_USAGE;
    }
    const struct hm_name sites = hm_name_of(HM_SITES_SERVICE);
    if (hm_name_equal_nocase(&own->announce.service, &sites)) {
        hm_print_error(HM_SITES_SERVICE
                       " receives the requests for all virtual hosts, so a container "
                       "cannot use this service name");
        return EXIT_USAGE;
    }
    hm_message_encode(&bytes,
                      &(struct hm_message){.kind = HM_MSG_announce, .announce = own->announce});
    return fwrite(bytes.data, 1, bytes.size, stdout) == bytes.size ? EXIT_OK : EXIT_FAILED;
}

static void warn_harmful_check(const struct hm_announce *announce)
{
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(announce->tags, announce->tags_count, &at, tag);) {
        struct hm_check_tag check;
        if (!hm_check_tag_read(tag, &check) || check.kind != HM_CHECK_TCP) {
            continue;
        }
        const char *warning = hm_check_tcp_warning(check.port ? check.port : announce->port);
        if (warning) {
            hm_print_error("warning: %s", warning);
        }
    }
}

/* Prints the warnings and hints that need further queries. `before` may be NULL. */
static void print_advice(struct hm_invocation *invocation, const struct hm_announce *announce,
                         const struct hm_instance_view *before,
                         const struct hm_change_report *report,
                         const struct hm_change_effect *effect,
                         struct hm_announce_listings *listings)
{
    hm_inherited_routes_print(&invocation->client, announce, report->index);
    warn_harmful_check(announce);
    const struct hm_addr application =
        hm_tags_application_address(announce->tags, announce->tags_count, &report->addr);
    hm_warn_closed_port(&announce->service, &application);
    warn_mixed(listings, announce, &report->addr);
    if (has_role(report, "dns")) {
        /* Report any DNS records that the service's names now shadow. */
        (void)report_name_conflicts(invocation, announce, HM_DNS_REQUEST_ANNOUNCED);
    }
    if (has_role(report, "nginx")) {
        warn_loop(announce, &report->addr);
        if (!hm_change_effect_is_undecided(effect, &announce->service)) {
            note_split(listings, announce);
        }
        if (announce->vhosts_count == 0 && !(before && before->vhosts_count)) {
            hint_at_site(invocation, listings);
        }
    }
}

/* Returns true if the announcement repeats the tags and virtual hosts. */
static bool is_renewal(const struct hm_announce *announce, const struct hm_instance_view *before)
{
    const struct hm_instance_facts listed = hm_instance_facts_of_view(before);
    const struct hm_instance_facts requested = {listed.condition, announce->tags,
                                                announce->tags_count, announce->vhosts,
                                                announce->vhosts_count};
    return hm_instance_facts_equal(&listed, &requested);
}

static int send_announcement(struct hm_invocation *invocation, const struct hm_message *request,
                             bool are_sites_declared, struct hm_message *reply)
{
    struct hm_label tags[HM_TAGS_MAX];
    struct hm_message marked = *request;
    struct hm_announce *announce = &marked.announce;
    if (are_sites_declared && announce->tags_count < HM_TAGS_MAX) {
        announce->tags = memcpy(tags, announce->tags, announce->tags_count * sizeof *tags);
        tags[announce->tags_count++].name = hm_name_of(HM_DECLARED_SITES_TAG);
    }
    return hm_change_send(invocation, &marked, reply);
}

static bool needs_declaration(const struct arguments *own)
{
    return own->command_count > 0 || own->block.definition.kind != HM_BLOCK_NONE;
}

/* Returns EXIT_OK if the node has responded to `request`, which this function completes. */
static int declare_instance(struct hm_invocation *invocation, bool are_sites_declared,
                            struct hm_message *request, struct hm_message *reply)
{
    const struct arguments *own = invocation->own;
    HM_LOCAL(hm_buf, command);
    join_commands(own, &command);
    const struct hm_declared_service service = {&own->announce, &own->block.definition,
                                                command.size ? hm_buf_text(&command) : nullptr};
    HM_LOCAL(hm_declaration, declaration);
    int code = hm_declaration_write(&declaration, &invocation->client, &service);
    if (code != EXIT_OK) {
        return code;
    }
    if (own->takes_over) {
        code = take_over_vhosts(invocation, &own->announce);
    }
    if (code == EXIT_OK) {
        code = hm_declaration_activate(&declaration);
    }
    if (code == EXIT_OK) {
        hm_config_reload_release_blocks(&declaration.reload);
        code = hm_config_reload_report(&declaration.reload, &own->announce.service);
    }
    if (code == EXIT_OK) {
        request->announce.weight = 0; /* the configuration file sets the weight and the tags */
        request->announce.tags_count = 0;
        code = send_announcement(invocation, request, are_sites_declared, reply);
    }
    if (code == EXIT_OK && !hm_change_is_applied(reply)) { /* the undo invalidates the reply */
        code = hm_change_print(invocation, request, reply, nullptr, own->announce.service.text, "");
    }
    if (code != EXIT_OK) {
        hm_declaration_undo(&declaration);
    }
    return code;
}

/* Returns EXIT_OK if the node has responded to `request`, which this function completes. */
static int submit_instance(struct hm_invocation *invocation, const struct hm_instance_view *before,
                           bool is_replacement, struct hm_message *request,
                           struct hm_message *reply)
{
    const struct arguments *own = invocation->own;
    bool are_sites_declared =
        is_replacement && hm_sites_are_declared(&invocation->client, before, &own->announce);
    if (needs_declaration(own)) {
        int code = declare_instance(invocation, are_sites_declared, request, reply);
        if (code == EXIT_OK && is_replacement) {
            warn_dropped_by_reload(before, &own->announce, are_sites_declared);
        }
        return code;
    }
    int code = own->takes_over ? take_over_vhosts(invocation, &own->announce) : EXIT_OK;
    return code == EXIT_OK ? send_announcement(invocation, request, are_sites_declared, reply)
                           : code;
}

/* Returns false, after printing an error, if the port has a block that the announcement must not
 * take over. */
static bool check_block_port(const struct hm_invocation *invocation, bool is_repeated)
{
    const struct arguments *own = invocation->own;
    struct hm_addr address = hm_tags_address(own->tags, own->announce.tags_count);
    bool is_local = hm_addr_is_none(&address) || hm_route_is_own(&address);
    if (own->block.definition.kind == HM_BLOCK_NONE && (!is_local || is_repeated)) {
        return true;
    }
    const struct hm_block_hooks *hooks = hm_find_block_hooks();
    return !hooks || hooks->check_port(&invocation->client.control, &own->block.definition);
}

static int announce_instance(struct hm_invocation *invocation)
{
    const struct arguments *own = invocation->own;
    HM_LOCAL(hm_change_effect, effect);
    hm_change_effect_begin(&effect, &invocation->client, &own->announce.service);
    const struct hm_instance_view *before =
        HM_FIND(effect.before.instances, effect.before.instances_count, instance,
                instance->addr.port == own->announce.port);
    /* Renewing a TTL must stay cheap. */
    bool is_replacement = before && !is_renewal(&own->announce, before);
    const struct hm_message intent = {.kind = HM_MSG_announce, .announce = own->announce};
    if (hm_change_is_refused(invocation, &effect, &intent, needs_declaration(own)) ||
        !check_block_port(invocation, before && !is_replacement)) {
        return EXIT_FAILED;
    }
    struct hm_message request = intent;
    struct hm_message reply;
    int code = submit_instance(invocation, before, is_replacement, &request, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    HM_LOCAL(hm_announce_listings, listings);
    listings.client = &invocation->client;
    listings.service = own->announce.service;
    bool is_leaking = false;
    if (hm_change_is_applied(&reply)) {
        is_leaking =
            hm_shared_port_is_leaking(&listings, &own->announce, reply.change_report.index);
        effect.mixes_protocols =
            hm_setting_warnings_print(&listings, &own->announce, reply.change_report.index);
    }
    code = hm_health_wait_and_print(invocation, &request, &intent, &reply, &effect,
                                    &(struct hm_named_drains){}, own->announce.service.text, "");
    if (!invocation->options.json && hm_change_is_applied(&reply)) {
        print_advice(invocation, &own->announce, before, &reply.change_report, &effect, &listings);
    }
    return is_leaking ? EXIT_FAILED : code;
}

static int run_announce(struct hm_invocation *invocation)
{
    const struct arguments *own = invocation->own;
    if (hm_invocation_option(invocation, KEY_LABEL)) {
        return write_label(own);
    }

    /* Query role dns, because the local node may not have the zones' vhosts_allow records. */
    if (own->announce.vhosts_count &&
        report_name_conflicts(invocation, &own->announce, HM_DNS_REQUEST_CLAIMS)) {
        return hm_status_exit_code(HM_NAME_TAKEN);
    }
    if (own->announce.port) {
        return announce_instance(invocation);
    }
    int code = take_over_vhosts(invocation, &own->announce);
    if (code == EXIT_OK && !invocation->options.json) {
        printf("%s has taken over the virtual hosts\n", own->announce.service.text);
    }
    return code;
}

const struct hm_command hm_command_announce = {
    .name = "announce",
    .words = "NAME PORT",
    .help = "announce a service on this machine",
    .doc = "Announce the service NAME on PORT of this machine, and wait for its first health check "
           "and until all DNS and nginx nodes have the change. This replaces an earlier "
           "announcement with the same NAME and PORT, including all its settings. With --files, "
           "--to or a check command, it writes the service to conf.d/announced-NAME-PORT.yaml, and "
           "applies the configuration as `hivemind reload` does.\vThe exit code "
           "is 0 if the announcement is committed. If the instance is not healthy, or some nodes "
           "do not serve it within the timeout, the command prints a warning and still succeeds, "
           "unless you use --wait-healthy. The exit code is 1 if a virtual host is rejected, if a "
           "declared site or route would lose its last working instance, if the traffic split "
           "causes "
           "an outage, or if the port has changed hands "
           "between a public and a restricted service. With --files or --to, it is also 1 if nginx "
           "cannot "
           "open PORT or read DIR. It is "
           "5 if the announcement was sent to the nodes but cannot be committed because there is "
           "no quorum.",
    .local_option = KEY_LABEL,
    .example = "web 8080",
    .options = options,
    .context_bytes = sizeof(struct arguments),
    .option = parse_option,
    .check = check_announce,
    .run = run_announce,
};
