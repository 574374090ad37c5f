/* `hivemind join`: makes this machine a node of an existing cluster, with a join token. */
#include "core/base/memory.h"
#include "core/cli/cli.h"
#include "core/cli/setup.h"
#include "core/cli/setup/choose_settings.h"
#include "core/cli/setup/node_and_nginx_config.h"
#include "core/io/enroll.h"
#include "core/io/interface_addresses.h"
#include "core/io/key_file.h"
#include "core/io/text_file.h"
#include "core/machine/generated_file.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SERVICES_MAX     32
#define TOKEN_TEXT_BYTES 1024

enum {
    KEY_ROLE = 0x500,
    KEY_SERVICE,
    KEY_NAME,
    KEY_NO_CONTROL,
    KEY_ADDRESS,
    KEY_HTTP_PORT,
    KEY_DRY_RUN,
    KEY_MOVE,
};

static const struct argp_option options[] = {
    {"role", KEY_ROLE, "ROLES", 0,
     "Roles of the node: control,dns,host,http,nginx (dns and host; nginx where it is installed; "
     "control and http while the cluster has less than three control nodes)"},
    {"service", KEY_SERVICE, "NAME:PORT", 0,
     "Announce this service of the machine; can be repeated"},
    {"name", KEY_NAME, "NAME", 0, "Name of the node (the machine's host name)"},
    {"no-control", KEY_NO_CONTROL, NULL, 0, "Never make this machine a control node automatically"},
    {"address", KEY_ADDRESS, "IP", 0,
     "Address at which other machines reach this one (the source address of the route to them)"},
    {"http-port", KEY_HTTP_PORT, "PORT", 0,
     "Port on which nginx serves the sites of the zones (80)"},
    {"dry-run", KEY_DRY_RUN, NULL, 0,
     "Ask the cluster, print the files, and change nothing on this machine"},
    {"move", KEY_MOVE, NULL, 0,
     "Take this machine out of its present cluster, and keep the files of that cluster as *.old"},
    {0},
};

struct join {
    struct hm_setup setup;
    struct hm_setup_service services[SERVICES_MAX];
    struct hm_name name;
    char text[TOKEN_TEXT_BYTES]; /* the token with its addresses; wiped after use */
    struct hm_enrolled enrolled; /* wiped after use */
    struct hm_key secret;        /* of this machine; wiped after use */
    /* Memory that `setup` points to. */
    struct hm_node_key signer; /* of the token; wiped after use */
    struct hm_key seed;        /* wiped after use */
    const char *zones[HM_SETUP_ZONES_MAX];
    char controls[HM_ENROLL_CONTROLS_MAX][HM_ADDR_TEXT_BYTES];
    const char *join[HM_ENROLL_CONTROLS_MAX];
};

/* ---- options ---- */

static void take_option(struct hm_given *given, int key, char *text, struct argp_state *state)
{
    struct join *own = given->own;
    struct hm_buf error = {0};
    bool good = true;
    switch (key) {
    case KEY_ROLE:
        good = hm_setup_parse_roles(text, &own->setup.roles, &error);
        break;
    case KEY_SERVICE:
        if (own->setup.service_count == SERVICES_MAX) {
            argp_error(state, "at most %d services; more come by `hivemind announce`",
                       SERVICES_MAX);
        }
        good = hm_setup_parse_service(text, &own->services[own->setup.service_count++], &error);
        break;
    case KEY_NAME:
        own->name = hm_option_name(state, text, "a node");
        break;
    case KEY_HTTP_PORT:
        own->setup.http_port = (uint16_t)hm_option_number(state, text, "--http-port", 1, 65535);
        break;
    }
    if (!good) {
        argp_error(state, "%s", hm_buf_text(&error));
    }
}

/* Copies the token, and overwrites it in the arguments, where `ps` shows it to other users. */
static void check_join_options(struct hm_given *given, struct argp_state *state)
{
    struct join *own = given->own;
    char *word = (char *)given->words[0];
    size_t size = word ? strlen(word) : 0;
    if (!word) {
        return;
    }
    if (size >= sizeof own->text) {
        argp_error(state, "this is not a join token: it is too long");
    }
    memcpy(own->text, word, size + 1);
    if (strcmp(word, "-") != 0) {
        memset(word, 'x', size);
    }
}

static bool read_token(struct join *own, struct hm_token *token, struct hm_bytes *addresses)
{
    struct hm_buf error = {0};
    if (strcmp(own->text, "-") == 0 && !hm_read_secret("join token", own->text, sizeof own->text)) {
        return false;
    }
    return hm_went_well(hm_token_parse(hm_bytes_of_text(own->text), token, addresses, &error),
                        &error);
}

/* ---- the present state of this machine ---- */

enum standing {
    NEW,     /* no key and configuration yet: ask the cluster */
    HALF,    /* the key alone, as on a machine with nginx alone */
    JOINED,  /* key and configuration are there: the remaining steps need no token */
    RENAMED, /* the same, but --name has another name than the node */
    REVOKED, /* the cluster has put this machine out */
    ANOTHERS /* the key belongs to another cluster */
};

/* Has this machine nginx alone, and another name than `name`? */
static bool is_nginx_renamed(const struct hm_name *name)
{
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_buf, line);
    hm_buf_printf(&line, " name %s;",
                  hm_setup_name_nginx(&(struct hm_setup_plan){.name = *name}).text);
    return access(HM_SETUP_FILE, F_OK) != 0 && hm_text_read(HM_SETUP_NGINX_NODE, &text) &&
           !strcasestr(hm_buf_text(&text), hm_buf_text(&line));
}

/* Without `moves` an nginx alone takes another name in place, and keeps its key. */
static enum standing look_here(const struct hm_token *token, const struct hm_name *name, bool moves)
{
    struct hm_key key;
    HM_LOCAL(hm_buf, error);
    HM_LOCAL(hm_buf, who);
    uint8_t hash[HM_TOKEN_HASH_BYTES];
    enum standing standing = NEW;
    if (hm_keyfile_read(HM_SETUP_KEY, &key, &error) == HM_OK) {
        hm_token_hash_key(&key, hash);
        hm_key_wipe(&key);
        standing = memcmp(hash, token->key_hash, sizeof hash) != 0              ? ANOTHERS
                   : access(HM_SETUP_FILE, F_OK) == 0 && !hm_setup_is_outside() ? JOINED
                                                                                : HALF;
    }
    if ((standing == JOINED || standing == HALF) && name->size &&
        (hm_setup_is_member(&who) ? strcasecmp(hm_buf_text(&who), name->text) != 0
                                  : moves && is_nginx_renamed(name))) {
        standing = RENAMED;
    }
    return standing != ANOTHERS && hm_setup_is_revoked() ? REVOKED : standing;
}

/* Has this machine made the token? It is for another one then. */
static bool has_made(struct hm_bytes addresses)
{
    char text[HM_ADDR_TEXT_BYTES];
    struct hm_addr addr;
    return hm_text_copy(addresses, text, sizeof text) &&
           hm_addr_parse(text, HM_DAEMON_PORT, &addr) && hm_route_is_own(&addr);
}

/* Takes members and zones from the files that an earlier run wrote for nginx. False: there are
 * none. */
static bool read_nginx_files(struct join *own)
{
    HM_LOCAL(hm_buf, text);
    struct hm_bytes line;
    (void)hm_text_read(HM_SETUP_NGINX_NODE, &text);
    struct hm_bytes rest = hm_buf_view(&text);
    while (hm_text_line(&rest, &line)) {
        struct hm_bytes word = hm_text_word(&line);
        bool members = hm_text_is(word, "join");
        while (members && own->setup.join_count < HM_ENROLL_CONTROLS_MAX &&
               (word = hm_text_word(&line)).size > 1) {
            char *out = own->controls[own->setup.join_count];
            word.size -= word.data[word.size - 1] == ';';
            (void)hm_text_copy(word, out, sizeof *own->controls);
            own->join[own->setup.join_count++] = out;
        }
    }
    own->setup.zone_count = hm_setup_read_nginx_zones(own->enrolled.zones, own->zones);
    own->setup.join = own->join;
    own->setup.zones = own->zones;
    return own->setup.join_count > 0 && own->setup.zone_count > 0;
}

static void complain_of_another(enum standing standing, const struct hm_name *name)
{
    HM_LOCAL(hm_buf, who);
    bool member = hm_setup_is_member(&who);
    if (standing == REVOKED) {
        hm_complain(
            "the cluster has revoked this machine. If that was a mistake, on a control node: "
            "`hivemind revoke --undo NAME`. If somebody has broken in, install the machine anew. "
            "Otherwise `hivemind join --move TOKEN` has it join with new keys");
    } else if (standing == RENAMED) {
        hm_complain("this machine is node %s of this cluster; to have it join as a new one: "
                    "`hivemind join --move --name %s TOKEN`",
                    hm_buf_text(&who), name->text);
    } else if (member) {
        hm_complain(
            "this machine is node %s of another cluster than the token's; to move it: "
            "`hivemind join --move TOKEN`. If it is the same cluster, whose key was changed "
            "while this machine was off: `hivemind doctor`",
            hm_buf_text(&who));
    } else {
        hm_complain(HM_SETUP_KEY " is the key of another cluster than the token's; to put it "
                                 "aside: `hivemind join --move TOKEN`");
    }
}

/* ---- the secret of this machine ---- */

static int keep_secret(const struct hm_key *secret)
{
    const struct hm_file_owner root = {0, 0, 0600};
    struct hm_buf error = {0};
    char text[HM_KEY_TEXT_BYTES];
    hm_key_format(secret, text);
    enum hm_status status =
        hm_file_write(HM_SETUP_SECRET, hm_bytes_of_text(text), &root, true, &error);
    (void)hm_went_well(status, &error);
    hm_wipe(text, sizeof text);
    return hm_status_exit_code(status);
}

/* By its secret the cluster knows this machine when it asks again, as after --dry-run or an
 * interruption. It is removed when the machine is set up. */
static int find_secret(struct hm_key *secret)
{
    HM_LOCAL(hm_buf, error);
    if (hm_keyfile_read(HM_SETUP_SECRET, secret, &error) == HM_OK) {
        return EXIT_OK;
    }
    hm_key_draw(secret);
    return keep_secret(secret);
}

/* ---- asking the cluster ---- */

static bool has_nginx(void)
{
    struct hm_nginx_install nginx;
    return hm_nginx_find(&nginx) && (nginx.module[0] || nginx.enabled[0]);
}

/* Sets up the roles of the token, unless --role was given. They may be all that its maker may have,
 * with "state", which is no role, and with nginx. */
static void take_roles(struct join *own)
{
    const struct hm_enrolled *told = &own->enrolled;
    HM_LOCAL(hm_buf, error);
    bool chosen = own->setup.roles != 0;
    for (size_t i = 0; i < told->role_count && !chosen; i++) {
        if (hm_name_is(&told->roles[i], "nginx") && told->role_count > 1 && !has_nginx()) {
            hm_complain("role nginx of the token is left out: install nginx and "
                        "libnginx-mod-http-hivemind, then `hivemind init --roles nginx`");
        } else if (!hm_name_is(&told->roles[i], "state") && hm_name_is_service(&told->roles[i]) &&
                   !hm_setup_parse_roles(told->roles[i].text, &own->setup.roles, &error)) {
            hm_complain("role %s of the token needs settings: write them into " HM_SETUP_FILE
                        ", then `hivemind role add %s`",
                        told->roles[i].text, told->roles[i].text);
        }
    }
}

static void take_enrolled(struct join *own)
{
    struct hm_enrolled *told = &own->enrolled;
    take_roles(own);
    own->setup.key = &told->key;
    own->setup.cluster = told->cluster;
    own->setup.control = told->becomes_control;
    for (size_t i = 0; i < told->control_count; i++) {
        const struct hm_addr *addr = &told->controls[i];
        own->join[i] = addr->port == HM_DAEMON_PORT ? hm_addr_format_ip(addr, own->controls[i])
                                                    : hm_addr_format(addr, own->controls[i]);
    }
    for (size_t i = 0; i < told->zone_count && i < HM_SETUP_ZONES_MAX; i++) {
        /* A zone such as _msdcs.ZONE has no sites, and `doctor` names DNS servers that lack it. */
        if (hm_name_is_domain(hm_bytes_of_text(told->zones[i]))) {
            own->zones[own->setup.zone_count++] = told->zones[i];
        }
    }
    own->setup.join = own->join;
    own->setup.join_count = told->control_count;
    own->setup.join_keys = hm_id_is_none(told->keys) ? NULL : told->keys;
    own->setup.zones = own->zones;
}

static struct hm_name name_of(const struct join *own)
{
    return own->name.size ? own->name : hm_setup_default_name();
}

/* A node gets the key with which its machine has asked, also in an interrupted run, so that both
 * take one use of the token. */
static void take_token(struct join *own, const struct hm_token *token)
{
    HM_LOCAL(hm_buf, error);
    const struct hm_enroll_ask ask = {.token = token, .secret = &own->secret, .name = name_of(own)};
    hm_token_sign_keys(token, own->signer.public_key, own->signer.secret);
    own->setup.token = &own->signer;
    if (hm_keyfile_read(HM_SETUP_SECRET, &own->secret, &error) == HM_OK) {
        hm_enroll_derive_key(&ask, own->seed.bytes);
        own->setup.seed = &own->seed;
    }
}

/* `moves`: the present key of the node will be put aside. */
static int ask_cluster(struct hm_given *given, const struct hm_token *token,
                       struct hm_bytes addresses, bool moves)
{
    struct join *own = given->own;
    struct hm_buf error = {0};
    struct hm_enroll_ask ask = {.token = token,
                                .secret = &own->secret,
                                .addresses = addresses,
                                .name = name_of(own),
                                .may_control = own->setup.roles == 0 &&
                                               !hm_given_option(given, KEY_NO_CONTROL)};
    int code = find_secret(&own->secret);
    if (code != EXIT_OK) {
        return code;
    }
    struct hm_key present;
    if (!moves && hm_setup_find_node_key(&ask.name, own->setup.roles, &present)) {
        ask.node_key = &present;
    }
    enum hm_status status = hm_enroll(&ask, &own->enrolled, &error);
    hm_key_wipe(&present);
    if (hm_went_well(status, &error)) {
        take_enrolled(own);
        fprintf(own->setup.dry_run ? stderr : stdout, "  got the cluster key from %s\n",
                HM_ADDR_TEXT(&own->enrolled.member));
        const struct hm_enrolled *told = &own->enrolled;
        if (ask.may_control && !told->becomes_control && told->control_total < 3 &&
            !told->role_count) {
            hm_complain("this machine does not become a control node: others are about to, it has "
                        "asked a member that is none, or the "
                        "token has let in a machine that is none. If one is still missing: "
                        "`hivemind role add control` here");
        }
        if (own->setup.zone_count == HM_SETUP_ZONES_MAX) {
            hm_setup_tell_zones(&own->setup);
        }
        fflush(stdout);
    }
    return hm_status_exit_code(status);
}

/* A machine that gets another name needs a control node elsewhere, which lets it in again. */
static int check_other_control(const struct hm_enrolled *told)
{
    if (told->control_count == 0 ||
        HM_FIND(told->controls, told->control_count, addr, !hm_route_is_own(addr))) {
        return EXIT_OK;
    }
    hm_complain("nothing was changed: this machine is the only control node, and the cluster would "
                "end with its old name. Let another machine join as a control node first");
    return EXIT_FAILED;
}

/* Refuses chosen roles with which the setup would fail, or which leave nginx stopped after --move.
 */
static int check_roles(const struct hm_setup *setup, bool moves)
{
    unsigned lacking = setup->roles ? ~setup->roles : 0;
    const char *why = NULL;
    if (setup->roles & HM_SETUP_NAMES && lacking & HM_SETUP_CONTROL) {
        why = "role names needs role control: name all roles by --role";
    } else if (setup->service_count && lacking & HM_SETUP_HOST) {
        why = "--service needs role host: name all roles by --role";
    } else if (moves && lacking & HM_SETUP_NGINX && access(HM_SETUP_NGINX_NODE, F_OK) == 0) {
        why = "nginx is a member here, and the new roles lack it: name all of them by --role, or "
              "take nginx out first: `rm " HM_SETUP_NGINX_NODE " " HM_SETUP_NGINX_SITES
              "; systemctl reload nginx`";
    }
    if (why) {
        hm_complain("nothing was changed: %s", why);
    }
    return why ? EXIT_USAGE : EXIT_OK;
}

/* ---- the command ---- */

/* Continues without a token, if key and configuration are there. */
static int go_on(void)
{
    if (access(HM_SETUP_KEY, F_OK) == 0 && access(HM_SETUP_FILE, F_OK) == 0) {
        return EXIT_OK;
    }
    hm_complain("this machine has not joined a cluster, or only nginx has: `hivemind token create` "
                "on a member prints a token for `hivemind join TOKEN` here");
    return EXIT_USAGE;
}

static int run_join(struct hm_given *given)
{
    struct join *own = given->own;
    struct hm_token token;
    struct hm_bytes addresses;
    HM_LOCAL(hm_buf, again);
    hm_given_again(given, given->words[0], &again);
    own->setup.command = "hivemind join";
    own->setup.again = (char *)hm_buf_text(&again);
    own->setup.services = own->services;
    own->setup.name = own->name.size ? own->name.text : NULL;
    own->setup.advertise = hm_given_option(given, KEY_ADDRESS);
    own->setup.dry_run = hm_given_option(given, KEY_DRY_RUN) != NULL;
    if (geteuid() != 0 && (given->words[0] || !own->setup.dry_run)) {
        hm_complain("only root gets the cluster key for a machine: `sudo hivemind join -` asks for "
                    "the token");
        return EXIT_FAILED;
    }
    int code = EXIT_FAILED;
    bool stays = false;
    struct hm_addr addr;
    struct hm_buf error = {0};
    /* The address is checked now, before --move takes the machine out of its cluster. */
    if (own->setup.advertise &&
        !hm_went_well(hm_setup_parse_address(own->setup.advertise, &addr, &error), &error)) {
        code = EXIT_USAGE;
    } else if (own->setup.dry_run && hm_given_option(given, KEY_MOVE)) {
        hm_complain(
            "--dry-run shows nothing of --move: the files of the old cluster are still here");
        code = EXIT_USAGE;
    } else if (!given->words[0]) {
        hm_setup_take_turn();
        code = go_on();
    } else if (read_token(own, &token, &addresses)) {
        hm_setup_take_turn(); /* not while a person is asked for the token */
        bool may_move = hm_given_option(given, KEY_MOVE);
        enum standing standing = look_here(&token, &own->name, may_move);
        bool other = standing == ANOTHERS || standing == RENAMED || standing == REVOKED;
        bool moves = other && may_move;
        HM_LOCAL(hm_buf, present);
        if (standing == REVOKED && !own->name.size && hm_setup_is_member(&present)) {
            own->name = hm_name_of(hm_buf_text(&present));
            own->setup.name = own->name.text;
        }
        if (other && !moves) {
            complain_of_another(standing, &own->name);
        } else if (standing == JOINED && has_made(addresses)) {
            hm_complain("this machine has made the token, for another one: run the command there");
        } else {
            bool done =
                standing == JOINED || (standing == HALF && own->setup.roles == HM_SETUP_NGINX &&
                                       hm_setup_read_cluster(HM_SETUP_NGINX_DATA "/node") &&
                                       !hm_setup_is_cut_off() && read_nginx_files(own));
            bool was_begun = standing == HALF && access(HM_SETUP_FILE, F_OK) == 0 &&
                             access(HM_SETUP_SECRET, F_OK) == 0;
            code = done ? EXIT_OK : ask_cluster(given, &token, addresses, moves);
            stays = done && !may_move;
            /* The token's member may be off, or the node of the earlier run has just come in. */
            if (code != EXIT_OK && was_begun && !own->setup.dry_run) {
                hm_complain("going on without that, with the files of an earlier run");
                code = EXIT_OK;
            }
        }
        if (code == EXIT_OK && standing == RENAMED) {
            code = check_other_control(&own->enrolled);
        }
        if (code == EXIT_OK && (moves || access(HM_SETUP_FILE, F_OK) != 0)) {
            code = check_roles(&own->setup, moves);
        }
        if (code == EXIT_OK && moves) { /* only after the new cluster has accepted the machine */
            code = hm_setup_move_out(standing == RENAMED ? own->name.text : NULL);
        }
        if (code == EXIT_OK && moves && standing == REVOKED) {
            puts("  left to you:     if no other machine has role dns, store or nginx, copy "
                 "dns-keys, store and\n"
                 "                   nginx-keys back from the old files: `hivemind help joining`");
        }
        take_token(own, &token);
        hm_token_wipe(&token);
    }
    hm_wipe(own->text, sizeof own->text);
    if (code == EXIT_OK) {
        code = hm_setup_run(&own->setup);
    }
    if (code == EXIT_OK && stays) {
        puts("the token is not used: this machine stays with its control plane. If the token is\n"
             "of a restored one, switch the former control nodes off first");
    }
    if (code == EXIT_OK && !own->setup.dry_run) {
        unlink(HM_SETUP_SECRET);
    }
    hm_key_wipe(&own->secret);
    hm_key_wipe(&own->seed);
    hm_node_key_fini(&own->signer);
    hm_enrolled_wipe(&own->enrolled);
    return code;
}

const struct hm_command hm_command_join = {
    .name = "join",
    .words = "[TOKEN|-]",
    .help = "set up this machine as a node of an existing cluster",
    .doc =
        "Set up this machine as a node of an existing cluster. The command gets the cluster key "
        "with a token, which `hivemind token create` prints on a member, writes the configuration, "
        "starts the node and nginx, and waits until they answer.\vWith - the command asks for the "
        "token, or reads it from standard input. In a command line, and longest in that of sudo or "
        "ssh, it could be seen by others on this machine, and it stays in the history of the "
        "shell. The second and the third machine become control nodes, too, so that the cluster "
        "survives the loss of one. Nothing is done twice: after an interruption, run the command "
        "again to finish its work; that does not use the token again. --dry-run does, and "
        "leaves " HM_SETUP_SECRET
        ", with which the real run gets the key for the same use. --move is for a machine that is "
        "in another cluster, for example after an `init` by mistake, that gets another name, or "
        "that was revoked; "
        "its nginx stops for a moment.",
    .example = "hm1-...@10.0.0.1",
    .alone = true,
    .options = options,
    .own_bytes = sizeof(struct join),
    .option = take_option,
    .check = check_join_options,
    .run = run_join,
};
