/* `hivemind token`: creates, lists and revokes join tokens. */
#include "modules/commands/authorization/join_token.h"

#include "core/base/utf8.h"
#include "core/conf/value.h"
#include "core/crypto/node_key.h"
#include "core/io/disk/key_file.h"
#include "core/io/disk/token_file.h"
#include "core/service/availability.h"
#include "core/service/tags/lost_check.h"
#include "core/state/authorization/authorization.h"
#include "core/state/authorization/join_token_rules.h"
#include "core/wire/message.h"
#include "modules/commands/authorization/commands.h"
#include "modules/commands/authorization/name_lists.h"
#include "modules/lib/client/machine_history.h"
#include "modules/lib/client/reply_printer.h"

#include <hivemind/control.h>
#include <hivemind/sites.h>
#include <hivemind/system.h>

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ROLES_SENT 8u /* maximum number of roles in a token_change message */

/* ---- create ---- */

enum { KEY_ROOT = 0x400, KEY_NAME, KEY_NAMES, KEY_EPHEMERAL, KEY_MEMBERS };

static const struct argp_option create_options[] = {
    {"roles", 'r', "ROLES", 0,
     "Roles that the machines may have (default: those that `join` sets up; control only while the "
     "cluster has fewer than three control nodes)"},
    {"name", KEY_NAME, "NAME", 0,
     "Admit only the machine NAME, which may replace an earlier machine with that name"},
    {"names", KEY_NAMES, "LIST", 0,
     "Services and virtual hosts that the machines may announce, such as "
     "'shop,shop-*,*.shop.example', or 'none' (default: all). Without --name, the name of a "
     "machine "
     "must match a service pattern. The default role is then host"},
    {"uses", 'u', "N", 0,
     "Number of machines that may join, or 'unlimited' (default: 1; unlimited with --root or "
     "--ephemeral)"},
    {"expires", 'e', "TIME", 0,
     "Lifetime of the token: up to 7d, or 365d with --root or --ephemeral (default: 24h; 365d with "
     "--root)"},
    {"ephemeral", KEY_EPHEMERAL, NULL, 0,
     "For containers and autoscaling: release the name of a machine after it is removed"},
    {"root", KEY_ROOT, "FILE", 0,
     "Sign an offline token with this root key, without a running node; requires --roles"},
    {"like", 'l', "NAME", 0,
     "Copy the roles and the name list of machine NAME, even if it has failed, and print its "
     "services"},
    {0},
};

static void add_roles(struct hm_token_spec *spec, struct argp_state *state, char *text)
{
    char *rest = text;
    for (char *role; (role = strsep(&rest, ",")) != NULL;) {
        if (spec->role_count == HM_TOKEN_ROLES_MAX) {
            argp_error(state, "a token has at most %u roles", ROLES_SENT);
        }
        spec->roles[spec->role_count++].name = hm_option_name(state, role, "a role");
        HM_LOCAL(hm_buf, hint);
        /* Only a warning, because the new machine may have the module. */
        if (!hm_role_is_known(role, &hint)) {
            hm_print_error("warning: no module on this machine has role %s%s", role,
                           hm_buf_text(&hint));
        }
    }
}

static void parse_create_option(struct hm_invocation *invocation, int key, char *text,
                                struct argp_state *state)
{
    struct hm_token_spec *spec = invocation->own;
    switch (key) {
    case 'u':
        spec->is_unlimited = strcmp(text, "unlimited") == 0;
        if (!spec->is_unlimited) {
            spec->uses = (uint32_t)hm_option_number(state, text, "--uses", 1, UINT32_MAX);
        }
        break;
    case 'e':
        if (!hm_duration_read(text, true, &spec->lifetime_ms) || spec->lifetime_ms == 0) {
            argp_error(state, "--expires must be a duration such as 12h or 7d, not '%s'", text);
        }
        break;
    case 'r':
        add_roles(spec, state, text);
        break;
    case KEY_NAME:
        spec->name = hm_option_name(state, text, "a node");
        break;
    case KEY_NAMES:
        spec->names = hm_option_names(state, text);
        spec->has_names = true;
        break;
    case KEY_EPHEMERAL:
        spec->is_ephemeral = true;
        break;
    }
}

static struct hm_bytes get_names(const struct hm_token_spec *spec)
{
    return spec->has_names ? spec->names : hm_bytes_of_text(HM_NAMES_ANY);
}

/* Fills in the defaults and validates the terms, printing any error. Times are relative to 0. */
static bool choose_terms(const struct hm_token_spec *spec, bool offline, struct hm_token_terms *out)
{
    struct hm_label host = {hm_name_of(HM_ROLE_HOST)};
    bool is_unlimited =
        spec->is_unlimited || (spec->uses == 0 && (offline || spec->is_ephemeral) &&
                               !hm_roles_have(spec->roles, spec->role_count, "control"));
    uint64_t default_ms = offline ? HM_STATE_TOKEN_YEAR_MS : HM_TOKEN_DAY_MS;
    *out = (struct hm_token_terms){.uses = is_unlimited ? 0 : hm_max(spec->uses, 1u),
                                   .until_ms = spec->lifetime_ms ? spec->lifetime_ms : default_ms,
                                   .name = spec->name,
                                   .ephemeral = spec->is_ephemeral,
                                   .roles = (struct hm_label *)spec->roles,
                                   .roles_count = spec->role_count};
    struct hm_token_terms checked = *out;
    if (!offline && checked.roles_count == 0) { /* the cluster fills in the default roles */
        checked.roles = &host;
        checked.roles_count = 1;
    }
    const char *fault =
        spec->role_count > ROLES_SENT
            ? "a token has at most 8 roles. Add the others later with `hivemind allow`"
            : hm_token_terms_fault(&checked, offline);
    if (!fault) {
        fault = hm_token_names_fault(out, get_names(spec));
    }
    if (fault) {
        hm_print_error("cannot create the token: %s", fault);
    }
    return fault == NULL;
}

static uint32_t get_token_id(const struct hm_token *token)
{
    uint8_t public_key[HM_TOKEN_PUBLIC_BYTES];
    hm_token_public(token, public_key);
    return hm_state_token_id((struct hm_bytes){public_key, sizeof public_key});
}

static void generate_seed(struct hm_token *token)
{
    HM_ASSERT(sodium_init() >= 0);
    do {
        randombytes_buf(token->seed, sizeof token->seed);
    } while (get_token_id(token) == 0); /* 0 means "no token" */
}

int hm_token_make_offline(const struct hm_root_key *root, const struct hm_token_spec *spec,
                          struct hm_created_token *out)
{
    struct hm_token_terms terms;
    struct hm_token random;
    struct hm_token token;
    if (!choose_terms(spec, true, &terms)) {
        return EXIT_USAGE;
    }
    terms.issued_ms = hm_wall_ms();
    terms.until_ms += terms.issued_ms;
    generate_seed(&random);
    hm_token_issue(root, &terms, get_names(spec), random.seed, &token);
    *out = (struct hm_created_token){.id = get_token_id(&token)};
    hm_token_format(&token, out->text);
    hm_token_wipe(&random);
    hm_token_wipe(&token);
    return EXIT_OK;
}

int hm_token_make(struct hm_client *client, const struct hm_token_spec *spec,
                  struct hm_created_token *out)
{
    struct hm_token_terms terms;
    struct hm_token token = {.certificate_size = 0};
    struct hm_message reply;
    uint8_t public_key[HM_TOKEN_PUBLIC_BYTES];
    if (!choose_terms(spec, false, &terms)) {
        return EXIT_USAGE;
    }
    generate_seed(&token);
    hm_token_public(&token, public_key);
    terms.public_key = (struct hm_bytes){public_key, sizeof public_key};
    struct hm_message request =
        HM_MSG(token_change, .token = get_token_id(&token), .terms = terms,
               .lasts_ms = terms.until_ms, .timeout_ms = client->timeout_ms);
    if (hm_names_are_restricted(get_names(spec))) {
        request = HM_MSG(restricted_token_change, .token = get_token_id(&token), .terms = terms,
                         .lasts_ms = terms.until_ms, .names = spec->names,
                         .timeout_ms = client->timeout_ms);
    }
    int code = hm_client_request(client, &request, client->timeout_ms, HM_MSG_tokens_reply, &reply);
    if (code == EXIT_OK && reply.tokens_reply.key_hash.size != sizeof token.key_hash) {
        hm_print_error(
            "cannot create the token: the node did not return the hash of the cluster key");
        code = EXIT_FAILED;
    }
    if (code == EXIT_OK) {
        const struct hm_addr *addr = &reply.tokens_reply.addr;
        *out = (struct hm_created_token){.id = get_token_id(&token),
                                         .index = reply.tokens_reply.index,
                                         .loopback = hm_addr_is_loopback(addr)};
        memcpy(token.key_hash, reply.tokens_reply.key_hash.data, sizeof token.key_hash);
        hm_token_format(&token, out->text);
        size_t used = strlen(out->text);
        snprintf(out->text + used, sizeof out->text - used, "@%s",
                 addr->port == HM_DAEMON_PORT ? HM_IP_TEXT(addr) : HM_ADDR_TEXT(addr));
    }
    hm_token_wipe(&token);
    return code;
}

static int sign_token(const char *root_file, const struct hm_token_spec *spec,
                      struct hm_created_token *out)
{
    HM_LOCAL(hm_root_key, root);
    struct hm_buf error = {0};
    return hm_succeeded_or_report(hm_key_file_read_root(root_file, &root, &error), &error)
               ? hm_token_make_offline(&root, spec, out)
               : EXIT_FAILED;
}

void hm_token_copy_roles(struct hm_token_spec *spec, const char *name,
                         const struct hm_member *member)
{
    char nginx[HM_NAME_MAX + 8];
    snprintf(nginx, sizeof nginx, "%s-nginx", name);
    if (strcasecmp(member->name.text, nginx) == 0) {
        spec->nginx |= hm_member_has_role(member, "nginx");
    } else if (strcasecmp(member->name.text, name) == 0) {
        spec->like = member->id;
        spec->role_count = hm_min(member->roles_count, HM_TOKEN_ROLES_MAX - 1);
        memcpy(spec->roles, member->roles, spec->role_count * sizeof *spec->roles);
    }
}

/* Finds a machine's roles in the member list or, for a former member, in its history. */
static int find_roles(struct hm_invocation *invocation, const char *name,
                      const struct hm_machine_history *history, struct hm_token_spec *spec)
{
    struct hm_message reply;
    struct hm_message query = HM_MSG(members_query, .all = true);
    int code = hm_client_request(&invocation->client, &query, 0, HM_MSG_members_reply, &reply);
    for (uint32_t i = 0; code == EXIT_OK && i < reply.members_reply.members_count; i++) {
        hm_token_copy_roles(spec, name, &reply.members_reply.members[i].member);
    }
    if (code == EXIT_OK && spec->role_count == 0) {
        HM_EACH(history->listing.departures, history->listing.departures_count, departure) {
            const struct hm_member former = {.id = departure->id,
                                             .name = departure->name,
                                             .roles = departure->roles,
                                             .roles_count = departure->roles_count};
            hm_token_copy_roles(spec, name, &former);
        }
    }
    if (code == EXIT_OK && spec->role_count == 0 && !spec->nginx) {
        hm_print_error("cannot find the roles of %s among the members and the departed machines. "
                       "Specify them with --roles",
                       name);
        code = EXIT_NOT_FOUND;
    }
    if (spec->nginx) {
        spec->roles[spec->role_count++].name = hm_name_of("nginx");
    }
    if (code != EXIT_OK) {
        return code;
    }
    HM_LOCAL(hm_buf, roles); /* printed, because an offline nginx node is not found */
    HM_EACH(spec->roles, spec->role_count, role) {
        hm_buf_printf(&roles, "%s%s", roles.size ? "," : "", role->name.text);
    }
    hm_print_error("--like %s means --roles %s", name, hm_buf_text(&roles));
    return EXIT_OK;
}

/* Copies the name list of machine `name`, unless --names replaces it. The list stays in `lists`. */
static int find_names(struct hm_invocation *invocation, const char *name,
                      const struct hm_machine_history *history, struct hm_name_lists *lists)
{
    struct hm_token_spec *spec = invocation->own;
    struct hm_name machine;
    if (spec->has_names || !hm_name_set(&machine, name, strlen(name))) {
        return EXIT_OK;
    }
    int code = hm_name_lists_fetch(&invocation->client, lists);
    spec->names = hm_name_lists_find(lists, hm_name_list_path(&machine));
    spec->has_names = true;
    if (code == EXIT_OK && hm_names_are_restricted(spec->names)) {
        struct hm_bytes option = hm_names_as_option(spec->names);
        hm_print_error("--like %s means --names '%.*s'", name, HM_TEXT(option));
        return EXIT_OK;
    }
    const struct hm_departure *departure = hm_machine_history_find(history, &machine);
    if (code == EXIT_OK && departure && departure->has_lost_name_list &&
        !departure->has_successor) {
        hm_print_error("cannot copy the name list of %s: the list was deleted when the machine was "
                       "revoked or expired. Specify the list with --names",
                       name);
        return EXIT_NOT_FOUND;
    }
    return code;
}

/* Appends a line with the command that announces a service, if the operator must run it. */
static void put_announce(const struct hm_service *service, struct hm_buf *lines)
{
    HM_LOCAL(hm_buf, line);
    char text[HM_TAG_BYTES_MAX + 1];
    bool lacks_check = hm_service_has_unreplicated_check(service);
    if (!hm_name_is_service(&service->name) || hm_name_is(&service->name, HM_SITES_SERVICE)) {
        return; /* `hivemind join` configures the nginx service */
    }
    for (uint32_t at = 0; hm_tags_next(service->tags, service->tags_count, &at, text);) {
        if (!lacks_check &&
            hm_bytes_has_prefix(hm_bytes_of_text(text), hm_bytes_of_text(HM_CHECK_TAG "told"))) {
            return; /* announced by a container or by the application itself */
        }
    }
    hm_buf_append_text(&line, "  ");
    hm_service_write_announce_command(service, &line);
    struct hm_addr address = hm_tags_address(service->tags, service->tags_count);
    hm_buf_printf(&line, "%s%s%s\n",
                  lacks_check ? "  # replace CHECK with the check from its configuration file" : "",
                  hm_addr_is_none(&address) ? "" : "  # is own-address still right?",
                  service->draining ? "  # it was drained, or not ready" : "");
    /* Skip duplicates: a service has one instance for each address. */
    if (!strstr(hm_buf_text(lines), hm_buf_text(&line))) {
        hm_buf_append(lines, line.data, line.size);
    }
}

/* Prints the commands that announce the machine's services, for the operator to run once the
 * applications are installed on its replacement. */
static void print_services(const char *name, const struct hm_id *machine,
                           const struct hm_departure_listing *history)
{
    HM_LOCAL(hm_buf, lines);
    HM_LOCAL(hm_arena, arena);
    const struct hm_departure *departure = HM_FIND(history->departures, history->departures_count,
                                                   one, hm_id_equal(&one->id, machine));
    struct hm_bytes bytes = {0};
    if (departure) {
        bytes = departure->config;
    } else if (history->members_count > 0) {
        bytes = history->members->config;
    }
    struct hm_message config;
    if (hm_message_decode_only(bytes, HM_MSG_host_config, &arena, &config) == HM_OK) {
        HM_EACH(config.host_config.services, config.host_config.services_count, service) {
            put_announce(service, &lines);
        }
    }
    if (departure && departure->is_config_partial) {
        hm_print_error("%s had more services than the cluster has recorded", name);
    }
    if (lines.size) {
        hm_print_error("when the applications run on the new machine, announce the services of %s, "
                       "unless `join --restore` brings them back:",
                       name);
        fputs(hm_buf_text(&lines), stderr);
    }
}

/* Prints the configuration that a role of the machine has only in local files. */
static void print_local_config(struct hm_invocation *invocation, const char *name,
                               const struct hm_name *role)
{
    HM_LOCAL(hm_buf, body);
    HM_LOCAL(hm_buf, query);
    HM_LOCAL(hm_buf, text);
    struct hm_message reply;
    struct hm_bytes line;
    hm_buf_printf(&body, HM_QUERY_LIKE " %s", name);
    hm_message_encode(&query, &HM_MSG(leader_query, .role = *role, .body = hm_buf_view(&body)));
    const struct hm_message request =
        HM_MSG(log_query, .name = hm_name_of("events"), .data = hm_buf_view(&query));
    if (hm_client_answer(&invocation->client, &request, 0, HM_MSG_answer, &reply) != EXIT_OK ||
        reply.answer.data.size == 0) {
        return;
    }
    hm_print_error("role %s on %s has local configuration, which you must copy to the new machine:",
                   role->text, name);
    while (hm_text_line(&reply.answer.data, &line)) {
        hm_buf_set(&text, line);
        hm_utf8_make_plain(text.data, text.size);
        fprintf(stderr, "  # %s\n", hm_buf_text(&text));
    }
}

size_t hm_token_count_dns_servers(struct hm_client *client, bool *includes_self)
{
    struct hm_message reply;
    const struct hm_message query = HM_MSG(members_query, .role = hm_name_of("dns"));
    bool has_reply = hm_client_request(client, &query, 0, HM_MSG_members_reply, &reply) == EXIT_OK;
    *includes_self = has_reply && hm_client_find_self(&reply.members_reply);
    return has_reply ? reply.members_reply.members_count : 0;
}

/* Recommends role host alone if the token would add a DNS server to a cluster that has enough. */
static void recommend_host_role(struct hm_client *client, const struct hm_token_spec *spec)
{
    bool includes_self;
    bool adds_server = spec->role_count == 0 || hm_roles_have(spec->roles, spec->role_count, "dns");
    size_t count = adds_server ? hm_token_count_dns_servers(client, &includes_self) : 0;
    if (count >= HM_DNS_SERVERS_TARGET) {
        hm_print_error("note: this token adds a DNS server, and the cluster already has %zu. Every "
                       "DNS server receives all changes, so give further machines only role host: "
                       "`hivemind token create --roles host`",
                       count);
    }
}

/* Copies the roles and the name list of the machine of --like into the token's properties. */
static int copy_machine(struct hm_invocation *invocation, const char *like,
                        struct hm_machine_history *history, struct hm_name_lists *lists)
{
    struct hm_name name;
    int code = EXIT_OK;
    if (*like && hm_name_set(&name, like, strlen(like))) {
        code = hm_machine_history_fetch(&invocation->client, &name, history);
    }
    if (code == EXIT_OK) {
        code = find_roles(invocation, like, history, invocation->own);
    }
    return code == EXIT_OK ? find_names(invocation, like, history, lists) : code;
}

static int run_create(struct hm_invocation *invocation)
{
    struct hm_created_token made;
    HM_LOCAL(hm_name_lists, lists);
    struct hm_token_spec *spec = invocation->own;
    const char *like = hm_invocation_option(invocation, 'l');
    const char *root = hm_invocation_option(invocation, KEY_ROOT);
    if (like && (spec->role_count || root)) {
        hm_print_error("cannot combine --like with --roles or --root");
        return EXIT_USAGE;
    }
    if (root && spec->role_count == 0) {
        hm_print_error("--root requires --roles, for example --roles host");
        return EXIT_USAGE;
    }
    HM_LOCAL(hm_machine_history, history);
    int code = like ? copy_machine(invocation, like, &history, &lists) : EXIT_OK;
    /* The default roles include dns and nginx, which handle the traffic of all names. */
    if (hm_names_are_restricted(get_names(spec)) && spec->role_count == 0) {
        spec->roles[spec->role_count++].name = hm_name_of(HM_ROLE_HOST);
    }
    if (code == EXIT_OK) {
        code =
            root ? sign_token(root, spec, &made) : hm_token_make(&invocation->client, spec, &made);
    }
    if (code != EXIT_OK) {
        return code;
    }
    if (invocation->options.json) {
        hm_json_print(json_pack("{s:o, s:s, s:I}", "id", json_sprintf("%08x", made.id), "token",
                                made.text, "index", (json_int_t)made.index));
    } else {
        puts(made.text);
    }
    fflush(stdout);
    if (made.loopback) {
        hm_print_error(
            "warning: other machines cannot reach this node, because it is on loopback. Set "
            "`advertise: IP` in its configuration and restart it");
    }
    hm_wipe(&made, sizeof made);
    if (!root && !like) {
        recommend_host_role(&invocation->client, spec);
    }
    HM_EACH(spec->roles, like ? spec->role_count : 0, role) {
        print_local_config(invocation, like, &role->name);
    }
    if (like && hm_roles_have(spec->roles, spec->role_count, "host")) {
        print_services(like, &spec->like, &history.listing);
    }
    return EXIT_OK;
}

static const struct hm_command create = {
    .name = "create",
    .help = "create a join token for a new machine",
    .doc =
        "Create a join token and print it. Run this command on a control node, as root or as the "
        "user of the node. `sudo hivemind join -` on a new machine prompts for the token, and "
        "fetches the cluster key with it.\vKeep the token secret. It is printed only once, "
        "because the cluster stores only its public key. An offline token (--root) is for "
        "`token_file`, and cannot fetch the cluster key. A token with role control has one use.",
    .local_option = KEY_ROOT,
    .options = create_options,
    .context_bytes = sizeof(struct hm_token_spec),
    .option = parse_create_option,
    .run = run_create,
};

/* ---- list ---- */

static int run_list(struct hm_invocation *invocation)
{
    HM_LOCAL(hm_name_lists, lists);
    struct hm_message reply;
    int code = hm_name_lists_fetch(&invocation->client, &lists);
    if (code == EXIT_OK) {
        code = hm_client_request(&invocation->client, &HM_MSG(tokens_query), 0, HM_MSG_tokens_reply,
                                 &reply);
    }
    if (code != EXIT_OK) {
        return code;
    }
    uint32_t count = reply.tokens_reply.tokens_count;
    struct hm_listed_token *rows = hm_arena_alloc(&lists.arena, count, sizeof *rows);
    for (uint32_t i = 0; i < count; i++) {
        rows[i].token = reply.tokens_reply.tokens[i];
        rows[i].names = hm_name_lists_find(&lists, hm_name_list_token_path(rows[i].token.token));
    }
    hm_print_reply(invocation, &HM_MSG(token_listing, rows, count));
    return EXIT_OK;
}

static const struct hm_command list = {
    .name = "list",
    .help = "list the tokens and the nodes that joined with them",
    .doc = "List the join tokens, and the machines that joined with them. An offline token appears "
           "after its first use. The secret part of a token is not shown, because the cluster does "
           "not store it.",
    .run = run_list,
};

/* ---- revoke ---- */

/* Reads the argument, which is the ID of a token or a file with a token. */
static bool identify_token(const char *argument, struct hm_arena *arena,
                           struct hm_token_change *out)
{
    struct hm_token token;
    struct hm_buf error = {0};
    if (strlen(argument) == 8 && strspn(argument, "0123456789abcdefABCDEF") == 8) {
        out->token = (uint32_t)strtoul(argument, NULL, 16);
        return true;
    }
    if (hm_token_file_read(argument, NULL, &token, &error) != HM_OK) {
        hm_buf_fini(&error);
        hm_print_error(
            "invalid argument: expected 8 hex digits from `hivemind token list`, or a token "
            "file with mode 0600");
        return false;
    }
    out->token = get_token_id(&token);
    (void)!hm_token_read_terms(hm_arena_copy(arena, hm_token_certificate(&token)), arena,
                               &out->terms);
    hm_token_wipe(&token);
    return true;
}

static int run_revoke(struct hm_invocation *invocation)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply;
    struct hm_message request =
        HM_MSG(token_change, .revoke = true, .timeout_ms = invocation->options.timeout_ms);
    if (!identify_token(invocation->words[0], &arena, &request.token_change)) {
        return EXIT_USAGE;
    }
    uint32_t id = request.token_change.token;
    bool with_members = hm_invocation_option(invocation, KEY_MEMBERS) != NULL;
    invocation->client.silent_status = HM_NOT_FOUND;
    int code = hm_client_answer(&invocation->client, &request, invocation->options.timeout_ms,
                                HM_MSG_answer, &reply);
    if (with_members && id && (code == EXIT_OK || code == EXIT_NOT_FOUND)) {
        /* Members remain after the record of their token is gone. */
        return hm_revoke_members_of(invocation, id);
    }
    if (code == EXIT_NOT_FOUND) {
        hm_print_error(
            "token %08x not found. To revoke an offline token that was never used, specify "
            "its file",
            id);
    } else if (code == EXIT_OK && invocation->options.json) {
        hm_json_print_index(reply.answer.index);
    } else if (code == EXIT_OK) {
        printf("Revoked token %08x. Machines that joined with it remain authorized.\n", id);
    }
    return code;
}

static const struct hm_command revoke_token = {
    .name = "revoke",
    .words = "ID|FILE",
    .help = "revoke a token before it expires",
    .doc = "Revoke a join token, so that no further machine can join with it. Specify its ID, or a "
           "file that contains the token. Run this command on a control node.",
    .example = "3f09a1c4",
    .options = (const struct argp_option[]){{"members", KEY_MEMBERS, NULL, 0,
                                             "Also revoke all machines that joined with the token"},
                                            {0}},
    .run = run_revoke,
};

/* ---- the group ---- */

static const struct hm_command *const verbs[] = {&create, &list, &revoke_token, NULL};

const struct hm_command hm_command_token = {
    .name = "token",
    .words = "COMMAND",
    .help = "create, list and revoke join tokens",
    .doc = "Manage join tokens. A new machine uses a token to fetch the cluster key: `hivemind "
           "join TOKEN`.",
    .verbs = verbs,
};
