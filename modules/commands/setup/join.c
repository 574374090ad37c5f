/* `hivemind join`: makes this machine a node of an existing cluster, with a join token. */
#include "core/io/disk/key_file.h"
#include "core/io/machine/generated_file.h"
#include "core/io/os/interface_addresses.h"
#include "core/plugin_host/command_line/cli.h"
#include "core/state/authorization/authorization.h"
#include "modules/commands/authorization/join_token.h"
#include "modules/commands/setup/backup/machine_restore.h"
#include "modules/commands/setup/enroll_client.h"
#include "modules/commands/setup/setup.h"
#include "modules/lib/installer/nginx_generator.h"
#include "modules/lib/installer/plan.h"

#include <hivemind/system.h>

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SERVICES_MAX     32
#define TOKEN_TEXT_BYTES 2048
#define ANSWER_MS        2000u
/* How long to wait for the removal of a member with this name: twice the default restart_grace. */
#define PREDECESSOR_MS 60000u

enum {
    KEY_SERVICE = 0x500,
    KEY_NAME,
    KEY_NO_CONTROL,
    KEY_ADDRESS,
    KEY_DRY_RUN,
    KEY_MOVE,
    KEY_RENAME,
    KEY_FORCE,
    KEY_RESTORE,
};

static const struct argp_option options[] = {
    {"roles", HM_OPTION_ROLES, "ROLES", 0,
     "Roles of the node: control,dns,host,http,nginx (default: dns and host; nginx if it is "
     "installed; control and http if the cluster has fewer than three control nodes)"},
    {"role", HM_OPTION_ROLES, "ROLES", 0, "Same as --roles"},
    {"service", KEY_SERVICE, "NAME:PORT", 0, "Announce a service on this machine; can be repeated"},
    {"name", KEY_NAME, "NAME", 0, "Name of the node (default: the machine's host name)"},
    {"no-control", KEY_NO_CONTROL, NULL, 0, "Never make this machine a control node automatically"},
    {"address", KEY_ADDRESS, "IP", 0,
     "Address at which other machines reach this machine (default: the source address of the route "
     "to the cluster)"},
    {"http-port", HM_OPTION_HTTP_PORT, "PORT", 0,
     "Port on which nginx serves virtual hosts (default: 80)"},
    {"public-address", HM_OPTION_PUBLIC_ADDRESS, "IP", 0, HM_SETUP_PUBLIC_ADDRESS_HELP},
    {"no-resolver", HM_OPTION_NO_RESOLVER, NULL, 0, HM_SETUP_NO_RESOLVER_HELP},
    {"dry-run", KEY_DRY_RUN, NULL, 0,
     "Contact the cluster and print the files, without setting up this machine"},
    {"move", KEY_MOVE, NULL, 0,
     "Remove this machine from its current cluster first; the old files are kept as *.old. "
     "With --name and a token of the same cluster, treat the machine as a clone: it joins as a new "
     "node without services"},
    {"rename", KEY_RENAME, "NEW", 0,
     "Leave the cluster and join it again as NEW, keeping the announced services"},
    {"force", KEY_FORCE, NULL, 0,
     "With --move or --rename, do not require that a control node or a store node is running"},
    {"restore", KEY_RESTORE, "DIR", 0,
     "Replace the lost machine whose backup is in DIR, with its name, configuration, services and "
     "secrets"},
    HM_MACHINE_RESTORE_OPTIONS,
    {0},
};

struct join {
    struct hm_setup setup;
    struct hm_setup_service services[SERVICES_MAX];
    struct hm_name name;
    struct hm_setup_existing_node present;
    struct hm_machine_restore machine;
    bool is_unanswered;               /* the setup continues although the enrollment failed */
    char text[TOKEN_TEXT_BYTES];      /* the token with its addresses; wiped after use */
    struct hm_enroll_result enrolled; /* wiped after use */
    struct hm_key secret;             /* secret key of this machine; wiped after use */
    /* Memory that `setup` points to. */
    struct hm_token token; /* wiped after use */
    struct hm_key seed;    /* wiped after use */
    const char *zones[HM_SETUP_ZONES_MAX];
    char controls[HM_ENROLL_CONTROLS_MAX][HM_SETUP_WORD_BYTES];
    char advertise[HM_SETUP_WORD_BYTES];
    const char *join[HM_ENROLL_CONTROLS_MAX];
};

/* ---- options ---- */

static void parse_option(struct hm_invocation *invocation, int key, char *text,
                         struct argp_state *state)
{
    struct join *own = invocation->own;
    struct hm_buf error = {0};
    switch (key) {
    case KEY_SERVICE:
        if (own->setup.service_count == SERVICES_MAX) {
            argp_error(state,
                       "--service can be given at most %d times. Add more services later with "
                       "`hivemind announce`",
                       SERVICES_MAX);
        }
        if (!hm_setup_parse_service(text, &own->services[own->setup.service_count++], &error)) {
            argp_error(state, "%s", hm_buf_text(&error));
        }
        break;
    case KEY_NAME:
    case KEY_RENAME:
        own->name = hm_option_name(state, text, "the node name");
        break;
    default:
        hm_setup_parse_option(&own->setup, key, text, state);
    }
}

/* Copies the token, and overwrites it in the arguments, where `ps` shows it to other users. */
static void check_join_options(struct hm_invocation *invocation, struct argp_state *state)
{
    struct join *own = invocation->own;
    char *word = (char *)invocation->words[0];
    size_t size = word ? strlen(word) : 0;
    if (hm_invocation_option(invocation, KEY_RENAME) &&
        hm_invocation_option(invocation, KEY_NAME)) {
        argp_error(state, "cannot combine --rename with --name: use --rename NEW to rename this "
                          "machine, or --move --name NEW on a clone");
    }
    if (hm_invocation_option(invocation, KEY_RENAME) && !word) {
        argp_error(state, "--rename requires a join token: run `hivemind token create` on "
                          "another member");
    }
    if (hm_invocation_option(invocation, KEY_RESTORE) &&
        (own->setup.service_count || hm_invocation_option(invocation, KEY_MOVE) ||
         hm_invocation_option(invocation, KEY_RENAME))) {
        argp_error(state, "cannot combine --restore with --service, --move or --rename");
    }
    hm_machine_restore_check_options(invocation, KEY_RESTORE, state);
    if (!word) {
        return;
    }
    if (size >= sizeof own->text) {
        argp_error(state, "invalid join token: it is too long");
    }
    memcpy(own->text, word, size + 1);
    if (strcmp(word, "-") != 0) {
        memset(word, 'x', size);
    }
}

static bool read_token(struct join *own, struct hm_token *token, struct hm_bytes *addresses)
{
    struct hm_buf error = {0};
    if (strcmp(own->text, "-") == 0 &&
        !hm_prompt_read_secret("join token", own->text, sizeof own->text)) {
        return false;
    }
    if (!hm_succeeded_or_report(
            hm_token_parse(hm_bytes_of_text(own->text), token, addresses, &error), &error)) {
        return false;
    }
    if (token->certificate_size) {
        hm_print_error("cannot join: an offline token cannot fetch the cluster key. Use it as "
                       "`token_file`, or run `hivemind token create` on a control node");
        hm_token_wipe(token);
        return false;
    }
    return true;
}

/* ---- the present state of this machine ---- */

enum machine_state {
    NEW_MACHINE,  /* it has no cluster key */
    SAME_CLUSTER, /* it has the key of the token's cluster */
    REVOKED,      /* the cluster has revoked this machine, or its nginx instance */
    /* The following need --move; OTHER_NAME, like REVOKED, also accepts --rename. */
    OTHER_NAME,   /* like SAME_CLUSTER, but a different name was requested */
    OTHER_CLUSTER /* the key belongs to another cluster */
};

static bool has_other_name(const struct join *own)
{
    return own->name.size && own->present.name.size &&
           !hm_name_equal_nocase(&own->name, &own->present.name);
}

/* Determines how this machine relates to the token's cluster. Without `may_move`, only a machine
 * that has never been a member can simply take another name. */
static enum machine_state inspect_machine(const struct join *own, const struct hm_token *token,
                                          bool may_move)
{
    struct hm_key key;
    HM_LOCAL(hm_buf, text);
    uint8_t hash[HM_TOKEN_HASH_BYTES];
    enum machine_state standing = NEW_MACHINE;
    if (hm_key_file_read(HM_SETUP_KEY, &key, &text) == HM_OK) {
        hm_token_hash_key(&key, hash);
        hm_key_wipe(&key);
        standing = memcmp(hash, token->key_hash, sizeof hash) == 0 ? SAME_CLUSTER : OTHER_CLUSTER;
    }
    bool has_nginx_joined = hm_setup_read_cluster(HM_SETUP_NGINX_DATA "/node") != 0;
    if (standing == SAME_CLUSTER && has_other_name(own) &&
        (may_move || has_nginx_joined || hm_setup_is_member(&text))) {
        standing = OTHER_NAME;
    }
    return standing != OTHER_CLUSTER && hm_setup_is_revoked() ? REVOKED : standing;
}

/* Returns true if the token was created on this machine, and so is meant for another machine. */
static bool is_locally_created_token(struct hm_bytes addresses)
{
    char text[HM_ADDR_TEXT_BYTES];
    struct hm_addr addr;
    return hm_text_copy(addresses, text, sizeof text) &&
           hm_addr_parse(text, HM_DAEMON_PORT, &addr) && hm_route_is_own(&addr);
}

/* Returns true if the machine can be set up without a response from the cluster. For an
 * nginx-only machine, loads the members and zones from the files of an earlier run. */
static bool has_files(struct join *own)
{
    struct hm_setup *setup = &own->setup;
    if (access(HM_SETUP_FILE, F_OK) == 0) {
        return true;
    }
    setup->join_count = hm_setup_read_nginx_node("join", own->controls, HM_ENROLL_CONTROLS_MAX);
    setup->zone_count = hm_setup_read_nginx_zones(own->enrolled.zones, own->zones);
    return setup->roles == HM_SETUP_NGINX && setup->join_count && setup->zone_count;
}

/* Returns true if this machine was set up with only nginx. Next to a daemon, nginx's `join`
 * would include a loopback address. */
static bool has_nginx_alone(void)
{
    char members[2][HM_SETUP_WORD_BYTES];
    size_t count = hm_setup_read_nginx_node("join", members, HM_COUNT(members));
    return access(HM_SETUP_FILE, F_OK) != 0 && count &&
           !HM_FIND(members, count, one, strncmp(*one, "127.", 4) == 0);
}

/* Preserves the machine's name. For an nginx-only machine, which has no hivemind.yaml, also
 * preserves its role and its configured address. */
static void preserve_settings(struct join *own)
{
    struct hm_addr addr;
    HM_LOCAL(hm_buf, error);
    if (!own->name.size && own->present.name.size) {
        own->name = own->present.name;
        own->setup.name = own->name.text;
    }
    if (!own->setup.roles && has_nginx_alone()) {
        own->setup.roles = HM_SETUP_NGINX;
    }
    if (!own->setup.advertise && has_nginx_alone() &&
        hm_setup_read_nginx_node("advertise", &own->advertise, 1) &&
        hm_setup_parse_address(own->advertise, &addr, &error) == HM_OK) {
        own->setup.advertise = own->advertise;
    }
}

static void report_other_cluster(const struct join *own, enum machine_state standing)
{
    HM_LOCAL(hm_buf, who);
    bool member = hm_setup_is_member(&who);
    if (standing == OTHER_NAME || standing == REVOKED) {
        hm_print_error("cannot join: this machine is already node %s of this cluster. To rename it "
                       "and keep its services, run:\n"
                       "  hivemind join --rename %s TOKEN\n"
                       "If the machine is a clone, run:\n"
                       "  hivemind join --move --name %s TOKEN",
                       own->present.name.text, own->name.text, own->name.text);
    } else if (member) {
        hm_print_error(
            "cannot join: this machine is node %s of another cluster. If it is the same "
            "cluster, and the cluster key was changed while this machine was offline, run "
            "`hivemind doctor`. To move the machine to the token's cluster, run:\n"
            "  hivemind join --move TOKEN",
            hm_buf_text(&who));
    } else {
        hm_print_error(HM_SETUP_KEY
                       " is the key of another cluster, not of the token's cluster. To "
                       "replace it and keep a copy, run:\n"
                       "  hivemind join --move TOKEN");
    }
}

/* ---- the secret of this machine ---- */

static enum hm_status save_secret(const struct hm_key *secret)
{
    const struct hm_file_owner root = {0, 0, 0600};
    struct hm_buf error = {0};
    char text[HM_KEY_TEXT_BYTES];
    hm_key_format(secret, text);
    enum hm_status status =
        hm_file_write(HM_SETUP_SECRET, hm_bytes_of_text(text), &root, true, &error);
    (void)hm_succeeded_or_report(status, &error);
    hm_wipe(text, sizeof text);
    return status;
}

/* Loads or creates the secret that identifies this machine when it enrolls again, as after
 * --dry-run or an interruption. The file is removed when the setup is complete. */
static enum hm_status find_secret(struct hm_key *secret)
{
    HM_LOCAL(hm_buf, error);
    if (hm_key_file_read(HM_SETUP_SECRET, secret, &error) == HM_OK) {
        return HM_OK;
    }
    hm_key_generate_random(secret);
    return save_secret(secret);
}

/* ---- enrollment ---- */

static bool has_nginx(void)
{
    struct hm_nginx_install nginx;
    return hm_nginx_find(&nginx) && (nginx.module[0] || nginx.enabled[0]);
}

/* Selects the token's roles. Skips the pseudo-role "state", and skips nginx if it is not
 * installed. */
static void select_token_roles(struct join *own)
{
    const struct hm_enroll_result *response = &own->enrolled;
    HM_LOCAL(hm_buf, error);
    for (size_t i = 0; i < response->role_count; i++) {
        if (hm_name_is(&response->roles[i], "nginx") && response->role_count > 1 && !has_nginx()) {
            struct hm_nginx_install nginx;
            (void)hm_nginx_find(&nginx);
            hm_print_error("warning: skipping the token's role nginx. %s, then run:\n"
                           "  hivemind init --roles nginx",
                           hm_nginx_advise_module(&nginx));
        } else if (!hm_name_is(&response->roles[i], "state") &&
                   hm_name_is_service(&response->roles[i]) &&
                   !hm_setup_parse_roles(response->roles[i].text, &own->setup.roles, &error)) {
            hm_print_error(
                "warning: skipping the token's role %s because it needs settings. Add them "
                "to " HM_SETUP_FILE ", then run:\n"
                "  hivemind role add %s",
                response->roles[i].text, response->roles[i].text);
        }
    }
}

/* Queries the token's roles and selects them. The roles determine the name and the key that
 * enroll, and the cluster never changes the name of a key. */
static enum hm_status adopt_token_roles(struct join *own, struct hm_enroll_options request)
{
    struct hm_buf error = {0};
    request.reads_roles = true;
    enum hm_status status = hm_enroll(&request, &own->enrolled, &error);
    if (hm_succeeded_or_report(status, &error)) {
        select_token_roles(own);
    }
    return status;
}

/* Applies the enrollment response to the setup. */
static void apply_enrollment(struct join *own)
{
    struct hm_enroll_result *response = &own->enrolled;
    own->setup.zone_count = 0;
    own->setup.key = &response->key;
    own->setup.cluster = response->cluster;
    own->setup.control = response->becomes_control;
    for (size_t i = 0; i < response->control_count; i++) {
        const struct hm_addr *addr = &response->controls[i];
        (void)(addr->port == HM_DAEMON_PORT ? hm_addr_format_ip(addr, own->controls[i])
                                            : hm_addr_format(addr, own->controls[i]));
    }
    for (size_t i = 0; i < response->zone_count && i < HM_SETUP_ZONES_MAX; i++) {
        /* Skip zones such as _msdcs.ZONE, which have no virtual hosts. `doctor` reports DNS
         * servers that lack them. */
        if (hm_name_is_domain(hm_bytes_of_text(response->zones[i]))) {
            own->zones[own->setup.zone_count++] = response->zones[i];
        }
    }
    own->setup.join_count = response->control_count;
}

/* Lists the roles to request. The cluster may add role control. */
static uint32_t list_wanted_roles(const struct join *own, bool is_configured,
                                  struct hm_label out[HM_SETUP_ROLE_COUNT])
{
    unsigned roles = own->setup.roles | (is_configured ? own->present.roles : 0);
    uint32_t count = 0;
    if (roles == 0) {
        roles = HM_SETUP_HOST | HM_SETUP_DNS | (has_nginx() ? HM_SETUP_NGINX : 0);
    }
    HM_EACH(hm_setup_roles, HM_SETUP_ROLE_COUNT, row) {
        if (roles & row->role) {
            out[count++].name = hm_name_of(row->name);
        }
    }
    return count;
}

/* Like hm_enroll(), but waits while an earlier machine with this name is still a member. */
static enum hm_status enroll_after_predecessor(const struct hm_enroll_options *request,
                                               struct hm_enroll_result *out, struct hm_buf *error)
{
    hm_ms until = hm_now_ms() + PREDECESSOR_MS;
    enum hm_status status = hm_enroll(request, out, error);
    if (status == HM_EXISTS) {
        hm_print_error("%s. Waiting up to %u s until that member is removed", hm_buf_text(error),
                       PREDECESSOR_MS / 1000);
    }
    while (status == HM_EXISTS && hm_now_ms() < until) {
        sleep(1);
        hm_buf_clear(error);
        status = hm_enroll(request, out, error);
    }
    if (status == HM_EXISTS) {
        hm_buf_printf(error,
                      ". Choose another name with --name. To replace that machine, stop it or run "
                      "`hivemind revoke %s` on a control node",
                      request->name.text);
    }
    return status;
}

/* Enrolls the machine. On success, stores the token and the response in the setup; on failure,
 * prints and returns the error of hm_enroll(). `moves`: the existing files will be moved away. */
static enum hm_status enroll_machine(struct hm_invocation *invocation, const struct hm_token *token,
                                     struct hm_bytes addresses, bool moves)
{
    struct join *own = invocation->own;
    const struct hm_enroll_result *response = &own->enrolled;
    struct hm_buf error = {0};
    bool is_configured = !moves && access(HM_SETUP_FILE, F_OK) == 0;
    struct hm_label roles[HM_SETUP_ROLE_COUNT];
    struct hm_enroll_options request = {
        .token = token,
        .roles = roles,
        .role_count = list_wanted_roles(own, is_configured, roles),
        .secret = &own->secret,
        .addresses = addresses,
        .name = own->name.size ? own->name : hm_setup_default_name(),
        .may_control = own->setup.roles == 0 && !hm_invocation_option(invocation, KEY_NO_CONTROL) &&
                       (!is_configured || own->present.roles & HM_SETUP_CONTROL)};
    enum hm_status status = find_secret(&own->secret);
    if (status == HM_OK && !is_configured && own->setup.roles == 0) {
        status = adopt_token_roles(own, request);
    }
    if (status != HM_OK) {
        return status;
    }
    struct hm_key present;
    status = moves || own->setup.renews_keys
                 ? HM_NOT_FOUND
                 : hm_setup_find_node_key(&request.name, own->setup.roles, &present, &error);
    /* Enrolling with a new key would revoke the key that cannot be read. */
    if (status != HM_NOT_FOUND && !hm_succeeded_or_report(status, &error)) {
        return status;
    }
    request.node_key = status == HM_OK ? &present : NULL;
    if (own->setup.roles == HM_SETUP_NGINX && !is_configured) {
        request.name = hm_authorization_nginx_of(&request.name);
    }
    status = enroll_after_predecessor(&request, &own->enrolled, &error);
    /* A removed installation has left a revoked key. No node can be started to confirm that. */
    bool is_revoked_leftover = status == HM_CONFLICT && !has_nginx_alone();
    if (request.node_key && !is_configured && (is_revoked_leftover || status == HM_BAD_CONFIG)) {
        own->setup.renews_keys = true;
        request.node_key = NULL;
        hm_buf_clear(&error);
        status = enroll_after_predecessor(&request, &own->enrolled, &error);
    }
    hm_key_wipe(&present);
    if (!hm_succeeded_or_report(status, &error)) {
        return status;
    }
    apply_enrollment(own);
    own->token = *token;
    /* A new node gets the key that enrolled, so that enrolling and joining consume one use. */
    hm_enroll_derive_key(&request, own->seed.bytes);
    own->setup.token = &own->token;
    own->setup.seed = request.node_key ? NULL : &own->seed;
    fprintf(own->setup.dry_run ? stderr : stdout, "  received the cluster key from %s\n",
            HM_ADDR_TEXT(&response->member));
    if (response->notice[0]) {
        hm_print_error("warning: node %s %s", request.name.text, response->notice);
    }
    if (request.may_control && !is_configured && !response->becomes_control &&
        response->control_total < 3 && !response->role_count) {
        hm_print_error(
            "this machine will not become a control node: other machines are about to, or "
            "the token "
            "lacks role control. If the cluster still needs a control node, run here:\n"
            "  hivemind role add control");
    }
    if (own->setup.zone_count == HM_SETUP_ZONES_MAX) {
        hm_setup_report_zones(&own->setup);
    }
    fflush(stdout);
    return HM_OK;
}

/* Renaming a machine requires a control node on another machine, which admits it again. */
static int check_other_control(const struct hm_enroll_result *response)
{
    if (response->control_count == 0 ||
        HM_FIND(response->controls, response->control_count, addr, !hm_route_is_own(addr))) {
        return EXIT_OK;
    }
    hm_print_error(
        "cannot rename this machine: it is the only control node, so the cluster would be "
        "lost. Nothing was changed. Add another control node first");
    return EXIT_FAILED;
}

/* Rejects role selections that would make the setup fail, or leave nginx stopped after --move. */
static int check_roles(const struct hm_setup *setup, bool moves)
{
    unsigned lacking = setup->roles ? ~setup->roles : 0;
    const char *why = NULL;
    HM_LOCAL(hm_buf, text);
    if (setup->roles & HM_SETUP_NAMES && lacking & HM_SETUP_CONTROL) {
        why = "role names requires role control. List all roles with --roles";
    } else if (setup->service_count && lacking & HM_SETUP_HOST) {
        why = "--service requires role host. List all roles with --roles";
    } else if (moves && lacking & HM_SETUP_NGINX && hm_setup_has_nginx_node()) {
        struct hm_nginx_files files = hm_nginx_locate_files();
        hm_buf_printf(
            &text,
            "nginx on this machine is a member, but the new roles do not include nginx. List all "
            "roles with --role, or first remove nginx from the cluster:\n"
            "  rm -f %s %s %s; nginx -s reload  # deletes the nginx configuration of Hivemind, "
            "including your edits",
            files.node, files.sites, files.blocks);
        why = hm_buf_text(&text);
    }
    if (why) {
        hm_print_error("nothing was changed: %s", why);
    }
    return why ? EXIT_USAGE : EXIT_OK;
}

/* ---- the command ---- */

/* Continues without a token, if the cluster key and the configuration exist. */
static int resume_without_token(void)
{
    if (access(HM_SETUP_KEY, F_OK) == 0 && access(HM_SETUP_FILE, F_OK) == 0) {
        return EXIT_OK;
    }
    hm_print_error("a token is required: this machine has not joined a cluster, or only its nginx "
                   "has. Run `hivemind token create` on a control node, then run here:\n"
                   "  hivemind join TOKEN");
    return EXIT_USAGE;
}

/* Returns true if the setup can continue after a failed enrollment, for example with a token
 * from an earlier run or an offline member. It can if the node has joined in the meantime, or is
 * stopped and has a list of trusted nodes or the endorsement from an earlier enrollment. */
static bool may_go_on_unanswered(struct join *own)
{
    if (own->setup.dry_run || !has_files(own)) {
        return false;
    }
    struct hm_setup_existing_node now = hm_setup_inspect_node();
    own->is_unanswered =
        now.reaches_control || (!now.runs && (now.has_trusted || now.has_endorsement));
    if (own->is_unanswered) {
        hm_print_error("continuing without the token, using the files of an earlier run");
    } else if (now.has_trusted && now.roles != HM_SETUP_NGINX) {
        hm_print_error("to resume an interrupted join, run `hivemind join` without a token");
    }
    return own->is_unanswered;
}

/* Returns true if this is a machine of the token's cluster, and a different name was requested. */
static bool changes_name(const struct join *own, enum machine_state standing)
{
    return standing == OTHER_NAME || (standing == REVOKED && has_other_name(own));
}

/* A clone is indistinguishable from its original while the original is offline, so only the
 * options decide whether the identity on this disk belongs to this machine. */
static enum hm_setup_move choose_move(const struct hm_invocation *invocation,
                                      enum machine_state standing)
{
    if (hm_invocation_option(invocation, KEY_RENAME)) {
        return changes_name(invocation->own, standing) ? HM_SETUP_MOVE_RENAME : HM_SETUP_MOVE_OUT;
    }
    return standing != OTHER_CLUSTER && has_other_name(invocation->own) ? HM_SETUP_MOVE_CLONE
                                                                        : HM_SETUP_MOVE_OUT;
}

/* Only a running node can hand over its votes and replicas. Its files do not show whether it has
 * already left. */
static bool can_leave(const struct hm_invocation *invocation, enum machine_state standing)
{
    const struct join *own = invocation->own;
    HM_LOCAL(hm_buf, name);
    bool is_needed = own->present.roles & (HM_SETUP_CONTROL | HM_SETUP_STORE) &&
                     standing != REVOKED &&
                     choose_move(invocation, standing) != HM_SETUP_MOVE_CLONE;
    if (!is_needed || own->present.runs || hm_invocation_option(invocation, KEY_FORCE) ||
        !hm_setup_is_member(&name)) {
        return true;
    }
    hm_print_error("cannot remove node %s from its cluster: the node is stopped, so the cluster "
                   "could lose its quorum or the last replica of a dataset. Nothing was changed. "
                   "If the node has already left, or its cluster is permanently lost, add --force. "
                   "Otherwise start the node, and repeat this command:\n"
                   "  systemctl start hivemind",
                   hm_buf_text(&name));
    return false;
}

/* Removes the machine from its current cluster, but only after the new cluster has accepted it. */
static int move_machine(struct hm_invocation *invocation, const struct hm_token *token,
                        struct hm_bytes addresses, enum machine_state standing)
{
    struct join *own = invocation->own;
    if (!can_leave(invocation, standing)) {
        return EXIT_FAILED;
    }
    int code = hm_status_exit_code(enroll_machine(invocation, token, addresses, true));
    if (code == EXIT_OK && changes_name(own, standing)) {
        code = check_other_control(&own->enrolled);
    }
    if (code == EXIT_OK) {
        code = check_roles(&own->setup, true);
    }
    if (code == EXIT_OK) {
        code = hm_setup_retire_nodes(choose_move(invocation, standing), own->name.text);
    }
    return code;
}

/* Gives a revoked machine new keys, and keeps its data. If only its nginx instance was revoked, the
 * daemon admits the new key, and the token stays unused. */
static int renew_keys(struct hm_invocation *invocation, const struct hm_token *token,
                      struct hm_bytes addresses)
{
    struct join *own = invocation->own;
    own->setup.renews_keys = true;
    if (own->present.reaches_control && access(HM_SETUP_FILE, F_OK) == 0) {
        return EXIT_OK;
    }
    return hm_status_exit_code(enroll_machine(invocation, token, addresses, false));
}

/* Enrolls, unless the local node reports that it is a connected member. Files prove nothing:
 * since they were written, the cluster may have been restored or may have revoked the machine. */
static int use_token(struct hm_invocation *invocation, const struct hm_token *token,
                     struct hm_bytes addresses)
{
    struct join *own = invocation->own;
    bool may_move = hm_invocation_option(invocation, KEY_MOVE);
    bool may_rename = hm_invocation_option(invocation, KEY_RENAME);
    bool is_configured = access(HM_SETUP_FILE, F_OK) == 0;
    own->present = hm_setup_inspect_node();
    enum machine_state standing = inspect_machine(own, token, may_move || may_rename);
    if (standing != OTHER_CLUSTER &&
        (standing != NEW_MACHINE || is_configured || has_nginx_alone())) {
        preserve_settings(own);
    }
    if (standing == SAME_CLUSTER && own->present.reaches_control && is_configured &&
        is_locally_created_token(addresses)) {
        hm_print_error(
            "cannot join: this token was created on this machine. Run the command on the "
            "machine that you want to add");
        return EXIT_FAILED;
    }
    if ((standing > SAME_CLUSTER && may_move) || (changes_name(own, standing) && may_rename)) {
        return move_machine(invocation, token, addresses, standing);
    }
    if (standing == REVOKED && !has_other_name(own)) {
        return renew_keys(invocation, token, addresses);
    }
    if (standing > SAME_CLUSTER) {
        report_other_cluster(own, standing);
        return EXIT_FAILED;
    }
    if (is_configured && !own->present.name.size) {
        return EXIT_OK; /* the setup reports the file's error; the token stays unused */
    }
    if (may_move && standing == SAME_CLUSTER && !own->present.runs && own->present.has_trusted &&
        access(HM_SETUP_SECRET, F_OK) != 0) {
        hm_print_error(
            "cannot use --move: the node is stopped, so it cannot determine whether it was "
            "revoked. Nothing was changed. Omit --move, or start the node and wait until "
            "`hivemind status` reports the revocation:\n"
            "  systemctl start%s%s",
            is_configured ? " --no-block hivemind" : "",
            own->present.roles & HM_SETUP_NGINX ? " nginx" : "");
        return EXIT_FAILED;
    }
    bool stays = standing == SAME_CLUSTER && own->present.reaches_control && has_files(own);
    /* Anyone who has seen a token can forge a refusal, so a refusal changes nothing locally. */
    enum hm_status status = stays ? HM_OK : enroll_machine(invocation, token, addresses, false);
    if (status == HM_NAME_TAKEN && standing == SAME_CLUSTER) {
        hm_print_error("if only this machine's address has changed, start its node, which rejoins "
                       "automatically. If this machine is a clone of that node, run:\n"
                       "  hivemind join --move --name NEW TOKEN");
    } else if (status == HM_OK ||
               (standing == SAME_CLUSTER && status != HM_IO && may_go_on_unanswered(own))) {
        return is_configured ? EXIT_OK : check_roles(&own->setup, false);
    }
    return hm_status_exit_code(status);
}

/* Recommends role host alone if this machine is a DNS server in a cluster that had enough. */
static void recommend_host_role(const char *socket)
{
    struct hm_client client;
    const struct hm_options to = {.socket = socket, .timeout_ms = ANSWER_MS};
    if (hm_client_open(&client, &to) != EXIT_OK) {
        return;
    }
    bool is_server;
    size_t count = hm_token_count_dns_servers(&client, &is_server);
    if (is_server && count > HM_DNS_SERVERS_TARGET) {
        printf("  more machines:   the cluster has %zu DNS servers, and each receives all changes. "
               "Give further\n"
               "                   machines only role host: `hivemind join --roles host TOKEN`\n",
               count);
    }
    hm_client_close(&client);
}

static int run_join(struct hm_invocation *invocation)
{
    struct join *own = invocation->own;
    struct hm_token token;
    struct hm_bytes addresses;
    HM_LOCAL(hm_buf, again);
    hm_invocation_format(invocation, invocation->words[0], &again);
    own->setup.command = "hivemind join";
    own->setup.resume_command = (char *)hm_buf_text(&again);
    own->setup.services = own->services;
    own->setup.keeps_roles = true;
    own->setup.print_more = recommend_host_role;
    own->setup.zones = own->zones;
    own->setup.join = own->join;
    for (size_t i = 0; i < HM_ENROLL_CONTROLS_MAX; i++) {
        own->join[i] = own->controls[i];
    }
    own->setup.name = own->name.size ? own->name.text : NULL;
    own->setup.advertise = hm_invocation_option(invocation, KEY_ADDRESS);
    own->setup.dry_run = hm_invocation_option(invocation, KEY_DRY_RUN) != NULL;
    own->setup.backup_directory = hm_invocation_option(invocation, KEY_RESTORE);
    own->machine = (struct hm_machine_restore){.invocation = invocation, .setup = &own->setup};
    if (geteuid() != 0 && (invocation->words[0] || !own->setup.dry_run)) {
        hm_print_error(
            "cannot join: only root can set up a node. Run this command, which prompts for "
            "the token:\n"
            "  sudo hivemind join -");
        return EXIT_FAILED;
    }
    int code = EXIT_FAILED;
    struct hm_addr addr;
    struct hm_buf error = {0};
    /* Validate the address now, before --move removes the machine from its cluster. */
    if (own->setup.advertise &&
        !hm_succeeded_or_report(hm_setup_parse_address(own->setup.advertise, &addr, &error),
                                &error)) {
        code = EXIT_USAGE;
    } else if (own->setup.dry_run && (hm_invocation_option(invocation, KEY_MOVE) ||
                                      hm_invocation_option(invocation, KEY_RENAME))) {
        hm_print_error("--dry-run cannot be combined with --move or --rename");
        code = EXIT_USAGE;
    } else if (own->setup.backup_directory &&
               hm_machine_restore_begin_join(&own->machine, &own->name) != EXIT_OK) {
        code = EXIT_FAILED;
    } else if (!invocation->words[0]) {
        hm_setup_lock();
        code = resume_without_token();
    } else if (read_token(own, &token, &addresses)) {
        hm_setup_lock(); /* lock only after the prompt for the token */
        code = use_token(invocation, &token, addresses);
        hm_token_wipe(&token);
    }
    hm_wipe(own->text, sizeof own->text);
    if (code == EXIT_OK) {
        code = own->setup.backup_directory ? hm_machine_restore_finish_join(&own->machine)
                                           : hm_setup_run(&own->setup);
    }
    hm_machine_restore_fini(&own->machine);
    if (code == EXIT_OK && own->is_unanswered && !hm_setup_inspect_node().reaches_control) {
        hm_print_error(
            "cannot join: the node cannot reach a control node, and the token could not be "
            "used. See the errors above");
        code = EXIT_FAILED;
    }
    if (code == EXIT_OK && invocation->words[0] && !own->setup.token && !own->is_unanswered &&
        !own->setup.renews_keys) {
        puts("This machine is already a member of the cluster, so the token was not used.");
    }
    if (code == EXIT_OK && !own->setup.dry_run) {
        unlink(HM_SETUP_SECRET);
    }
    hm_key_wipe(&own->secret);
    hm_key_wipe(&own->seed);
    hm_token_wipe(&own->token);
    hm_wipe(&own->enrolled, sizeof own->enrolled);
    return code;
}

const struct hm_command hm_command_join = {
    .name = "join",
    .words = "[TOKEN|-]",
    .help = "set up this machine as a node of an existing cluster",
    .doc = "Set up this machine as a node of an existing cluster. Create the token with `hivemind "
           "token create` on a control node. The command uses the token to fetch the cluster key, "
           "writes "
           "the configuration, starts the node and nginx, and waits until they respond.\vWith -, "
           "the command prompts for the token or reads it from standard input. This keeps the "
           "token out of the process list and the shell history, which matters most with sudo and "
           "ssh. The second and third machines also become control nodes, so that the cluster "
           "tolerates the failure of one machine. The command is idempotent: if it is interrupted, "
           "run it again; this does not consume another use of the token. --dry-run consumes one "
           "use and writes " HM_SETUP_SECRET
           ", so that the real run needs no further use. Use --move for a machine that belongs to "
           "another cluster (for example after an accidental `init`) or was "
           "revoked. Use --move --name NEW for a clone of a member, and --rename NEW to rename a "
           "member. In each case, nginx stops briefly.",
    .example = "hm1-...@10.0.0.1",
    .is_local = true,
    .options = options,
    .context_bytes = sizeof(struct join),
    .option = parse_option,
    .check = check_join_options,
    .run = run_join,
};
