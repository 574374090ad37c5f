/* `hivemind token`: creates, lists and revokes join tokens. */
#include "core/cli/join_token.h"

#include "core/base/memory.h"
#include "core/base/utf8.h"
#include "core/base/words.h"
#include "core/state/join_token_rules.h"
#include "core/wire/check_tag.h"
#include "core/wire/node_key.h"
#include "core/wire/role_ask.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#define ROLES_SENT 8u /* the limit of message token_change */
#define LASTS_MS   (24u * 3600u * 1000u)

#define PAGE_EVENTS 256u

/* ---- create ---- */

static const struct argp_option create_options[] = {
    {"uses", 'u', "N", 0, "Number of machines that may join with the token (1)"},
    {"expires", 'e', "TIME", 0, "Time until the token expires, up to 7d (24h)"},
    {"roles", 'r', "ROLES", 0, "Roles that its machines get: host,dns,nginx,control (any)"},
    {"like", 'l', "NAME", 0,
     "Roles of this machine, also of one that has failed; prints what it announced"},
    {0},
};

static void add_roles(struct hm_token_wish *wish, struct argp_state *state, char *text)
{
    char *rest = text;
    for (char *role; (role = strsep(&rest, ",")) != NULL;) {
        if (wish->role_count == HM_TOKEN_ROLES_MAX) {
            argp_error(state, "a token has at most %u roles", ROLES_SENT);
        }
        wish->roles[wish->role_count++].name = hm_option_name(state, role, "a role");
        HM_LOCAL(hm_buf, hint);
        if (!hm_role_is_known(role, &hint)) { /* the new machine may have it */
            hm_complain("no module here has role %s%s", role, hm_buf_text(&hint));
        }
    }
}

static void take_create(struct hm_given *given, int key, char *text, struct argp_state *state)
{
    struct hm_token_wish *wish = given->own;
    switch (key) {
    case 'u':
        wish->uses = (uint32_t)hm_option_number(state, text, "--uses", 1, HM_STATE_TOKEN_USES_MAX);
        break;
    case 'e':
        wish->lasts_ms = hm_option_duration(state, text, "--expires");
        if (wish->lasts_ms == 0 || wish->lasts_ms > HM_STATE_TOKEN_LASTS_MS) {
            argp_error(state, "a token lasts for 7 days at most, as in --expires 12h");
        }
        break;
    case 'r':
        add_roles(wish, state, text);
        break;
    }
}

/* Generates a token, and registers its public key with the cluster. Returns the exit code. */
static int ask_for_token(struct hm_client *client, const struct hm_token_wish *wish,
                         struct hm_token *token, struct hm_message *reply)
{
    uint8_t public_key[HM_TOKEN_PUBLIC_BYTES];
    randombytes_buf(token->seed, sizeof token->seed);
    hm_token_public(token, public_key);
    struct hm_bytes key = {public_key, sizeof public_key};
    struct hm_message request = HM_MSG(
        token_change, .token = hm_state_token_id(key), .public_key = key,
        .uses = wish->uses ? wish->uses : 1, .lasts_ms = wish->lasts_ms ? wish->lasts_ms : LASTS_MS,
        .roles = (struct hm_label *)wish->roles, .roles_count = wish->role_count,
        .timeout_ms = client->timeout_ms);
    int code = hm_client_ask(client, &request, client->timeout_ms, HM_MSG_tokens_reply, reply);
    if (code == EXIT_OK && reply->tokens_reply.key_hash.size != sizeof token->key_hash) {
        hm_complain("the node did not say which cluster key the token is for");
        code = EXIT_FAILED;
    }
    if (code == EXIT_OK) {
        memcpy(token->key_hash, reply->tokens_reply.key_hash.data, sizeof token->key_hash);
    }
    return code;
}

int hm_token_make(struct hm_client *client, const struct hm_token_wish *wish,
                  struct hm_made_token *out)
{
    struct hm_token token;
    struct hm_message reply;
    char text[HM_TOKEN_TEXT_BYTES];
    uint8_t public_key[HM_TOKEN_PUBLIC_BYTES];
    if (wish->role_count > ROLES_SENT) {
        hm_complain("a token has at most %u roles: name those by --roles, and add the others after "
                    "`join` by `hivemind role add`",
                    ROLES_SENT);
        return EXIT_USAGE;
    }
    if (sodium_init() < 0) {
        hm_complain("the system gives no random bytes");
        return EXIT_FAILED;
    }
    int code = ask_for_token(client, wish, &token, &reply);
    if (code == EXIT_OK) {
        const struct hm_addr *addr = &reply.tokens_reply.addr;
        hm_token_format(&token, text);
        hm_token_public(&token, public_key);
        /* The default port is left out. */
        snprintf(out->text, sizeof out->text, "%s@%s", text,
                 addr->port == HM_DAEMON_PORT ? HM_IP_TEXT(addr) : HM_ADDR_TEXT(addr));
        out->id = hm_state_token_id((struct hm_bytes){public_key, sizeof public_key});
        out->index = reply.tokens_reply.index;
        out->loopback = hm_addr_is_loopback(addr);
        hm_wipe(text, sizeof text);
    }
    hm_token_wipe(&token);
    return code;
}

void hm_token_take_roles(struct hm_token_wish *wish, const char *name,
                         const struct hm_member *member)
{
    char nginx[HM_NAME_MAX + 8];
    snprintf(nginx, sizeof nginx, "%s-nginx", name);
    if (strcasecmp(member->name.text, nginx) == 0) {
        wish->nginx |= hm_member_has_role(member, "nginx");
    } else if (strcasecmp(member->name.text, name) == 0) {
        struct hm_id key = hm_key_id_in(&member->id);
        if (!hm_id_fits(&wish->like, &key)) {
            wish->other = wish->addr;
        }
        wish->addr = member->addr;
        wish->like = member->id;
        wish->role_count = hm_min(member->roles_count, HM_TOKEN_ROLES_MAX - 1);
        memcpy(wish->roles, member->roles, wish->role_count * sizeof *wish->roles);
    }
}

/* Reads the events that the cluster keeps. Without `config` it takes the roles of the machine
 * `name` from them; else `config` gets the last host config of the member whose roles were taken.
 */
static int read_events(struct hm_given *given, const char *name, struct hm_buf *config)
{
    struct hm_token_wish *wish = given->own;
    struct hm_message reply;
    struct hm_message query = HM_MSG(events_query, .most = PAGE_EVENTS);
    int code;
    while ((code = hm_client_ask(&given->client, &query, 0, HM_MSG_events_reply, &reply)) ==
               EXIT_OK &&
           reply.events_reply.events_count > 0) {
        HM_EACH(reply.events_reply.events, reply.events_reply.events_count, event) {
            HM_LOCAL(hm_arena, arena);
            struct hm_message body;
            const struct hm_host_state *state = &body.host_changed.state;
            if (hm_message_decode_first(event->body, &arena, &body) != HM_OK) {
                continue;
            }
            if (!config && hm_event_member(&body)) {
                hm_token_take_roles(wish, name, hm_event_member(&body));
            } else if (config && body.kind == HM_MSG_host_changed &&
                       hm_id_equal(&state->host, &wish->like)) {
                hm_buf_clear(config);
                hm_buf_append(config, state->config.data, state->config.size);
            }
        }
        query.events_query.from = reply.events_reply.next;
    }
    return code;
}

/* Finds the roles of a machine among the members and, if it is none any more, in the events. */
static int find_roles(struct hm_given *given, const char *name, struct hm_token_wish *wish)
{
    struct hm_message reply;
    struct hm_message query = HM_MSG(members_query, .all = true);
    int code = hm_client_ask(&given->client, &query, 0, HM_MSG_members_reply, &reply);
    for (uint32_t i = 0; code == EXIT_OK && i < reply.members_reply.members_count; i++) {
        hm_token_take_roles(wish, name, &reply.members_reply.members[i].member);
    }
    if (code == EXIT_OK && wish->role_count == 0) {
        code = read_events(given, name, NULL);
    }
    if (code == EXIT_OK && wish->role_count == 0) {
        hm_complain("the cluster does not know any more which roles %s had: name them by --roles",
                    name);
        code = EXIT_NOT_FOUND;
    }
    if (wish->nginx) {
        wish->roles[wish->role_count++].name = hm_name_of("nginx");
    }
    if (code != EXIT_OK) {
        return code;
    }
    HM_LOCAL(hm_buf, roles); /* they are shown, since an nginx that is down is not found */
    HM_EACH(wish->roles, wish->role_count, role) {
        hm_buf_printf(&roles, "%s%s", roles.size ? "," : "", role->name.text);
    }
    hm_complain("like %s at %s means --roles %s", name, HM_IP_TEXT(&wish->addr),
                hm_buf_text(&roles));
    if (!hm_addr_is_none(&wish->other)) { /* anybody can take a free name */
        hm_complain("%s was at %s, and with another key before at %s; if the last one was not "
                    "yours, take nothing from here, and name the roles by --roles",
                    name, HM_IP_TEXT(&wish->addr), HM_IP_TEXT(&wish->other));
    }
    return EXIT_OK;
}

/* Appends the command that announces a service, for a root shell, although another host wrote the
 * service. A check stays a tag, since `--check` would take the path of a program for a command. */
static void put_announce(const struct hm_service *service, struct hm_buf *lines)
{
    HM_LOCAL(hm_buf, line);
    char text[HM_TAG_BYTES_MAX + 1];
    bool lacks_check = service->checked;
    if (!hm_name_is_service(&service->name) || hm_name_is(&service->name, HM_SITES_SERVICE)) {
        return; /* `join` writes the service of nginx */
    }
    hm_buf_printf(&line, "  hivemind announce %s %u", service->name.text, service->port);
    if (service->weight / HM_SHOW_WEIGHT_UNIT > 1) {
        hm_buf_printf(&line, " --weight=%u", service->weight / HM_SHOW_WEIGHT_UNIT);
    }
    HM_EACH(service->vhosts, service->vhosts_count, vhost) {
        (void)hm_text_copy(vhost->name, text, sizeof text);
        hm_buf_append_text(&line, " --vhost=");
        hm_text_put_word(&line, text);
    }
    for (uint32_t at = 0; hm_tags_next(service->tags, service->tags_count, &at, text);) {
        if (hm_bytes_begin(hm_bytes_of_text(text), hm_bytes_of_text(HM_CHECK_TAG "told"))) {
            return; /* a container or a program announces it, and reports its health */
        }
        lacks_check &= strncmp(text, HM_CHECK_TAG, strlen(HM_CHECK_TAG)) != 0;
        hm_buf_append_text(&line, " --tag=");
        hm_text_put_word(&line, text);
    }
    hm_utf8_make_plain(line.data, line.size);
    struct hm_addr address = hm_tags_address(service->tags, service->tags_count);
    hm_buf_printf(&line, "%s%s%s\n",
                  lacks_check ? "  # its check stood in a file: add --check" : "",
                  hm_addr_is_none(&address) ? "" : "  # is own-address still right?",
                  service->draining ? "  # it was drained, or not ready" : "");
    if (!strstr(hm_buf_text(lines), hm_buf_text(&line))) { /* the state has it for each address */
        hm_buf_append(lines, line.data, line.size);
    }
}

/* Appends the commands for the instances that a member has in the state. */
static void put_instances(struct hm_given *given, const struct hm_id *host, struct hm_buf *lines)
{
    struct hm_message reply;
    if (hm_client_ask(&given->client, &HM_MSG(instances_query), 0, HM_MSG_instances_reply,
                      &reply) != EXIT_OK) {
        return;
    }
    HM_EACH(reply.instances_reply.instances, reply.instances_reply.instances_count, one) {
        const struct hm_service service = {
            one->service,
            one->addr.port,
            one->weight,
            .tags = one->tags,
            .tags_count = one->tags_count,
            .vhosts = one->vhosts,
            .vhosts_count = one->vhosts_count,
            .draining = hm_bytes_begin(one->reason, hm_bytes_of_text("draining"))};
        if (hm_id_equal(&one->host_id, host)) {
            put_announce(&service, lines);
        }
    }
}

/* A successor has no programs yet, so people announce its services when those run. */
static void tell_services(struct hm_given *given, const char *name)
{
    HM_LOCAL(hm_buf, bytes);
    HM_LOCAL(hm_buf, lines);
    HM_LOCAL(hm_arena, arena);
    struct hm_message config;
    /* A config in the events is the newest one, and tells which services have a check in a file. */
    if (read_events(given, name, &bytes) == EXIT_OK &&
        hm_message_decode_only(hm_buf_view(&bytes), HM_MSG_host_config, &arena, &config) == HM_OK) {
        HM_EACH(config.host_config.services, config.host_config.services_count, service) {
            put_announce(service, &lines);
        }
    } else {
        put_instances(given, &((struct hm_token_wish *)given->own)->like, &lines);
        hm_complain(lines.size
                        ? "%s may have checks in its files, which the lines below lack"
                        : "the cluster does not know any more what %s announced, if anything",
                    name);
    }
    if (lines.size) {
        hm_complain("on the new machine, once its programs run, announce what %s did:", name);
        fputs(hm_buf_text(&lines), stderr);
    }
}

static int run_create(struct hm_given *given)
{
    struct hm_made_token made;
    const struct hm_token_wish *wish = given->own;
    const char *like = hm_given_option(given, 'l');
    if (like && wish->role_count) {
        hm_complain("--like and --roles both name the roles: leave one out");
        return EXIT_USAGE;
    }
    int code = like ? find_roles(given, like, given->own) : EXIT_OK;
    code = code ? code : hm_token_make(&given->client, given->own, &made);
    if (code != EXIT_OK) {
        return code;
    }
    if (given->options.json) {
        hm_json_print(json_pack("{s:o, s:s, s:I}", "id", json_sprintf("%08x", made.id), "token",
                                made.text, "index", (json_int_t)made.index));
    } else {
        puts(made.text);
    }
    fflush(stdout);
    if (made.loopback) {
        hm_complain("this node is on loopback, where no other machine reaches it: write "
                    "`advertise: IP` into its configuration, then restart it");
    }
    hm_wipe(&made, sizeof made);
    if (like && HM_FIND(wish->roles, wish->role_count, role, hm_name_is(&role->name, "host"))) {
        tell_services(given, like);
    }
    return EXIT_OK;
}

static const struct hm_command create = {
    .name = "create",
    .help = "create a join token for a new machine",
    .doc = "Make a join token and print it, with the address of this node behind it. `sudo "
           "hivemind join -` on another machine asks for it, and gets the cluster key with "
           "it.\vWhoever has a valid token can get the cluster key: give it to nobody else, and "
           "let it expire soon. Only root and the node's own user can make one, not everybody who "
           "may use the control socket. The token is printed only once: the cluster has only the "
           "public half of its key. In a cluster that is not secure, --roles binds nobody who has "
           "joined.",
    .options = create_options,
    .own_bytes = sizeof(struct hm_token_wish),
    .option = take_create,
    .run = run_create,
};

/* ---- list ---- */

static int run_list(struct hm_given *given)
{
    return hm_client_show(given, &HM_MSG(tokens_query), 0, HM_MSG_tokens_reply);
}

static const struct hm_command list = {
    .name = "list",
    .help = "list the tokens and the nodes that joined with them",
    .doc = "List the join tokens, and the nodes that joined with them. The tokens themselves are "
           "not shown, because the cluster does not have them.",
    .run = run_list,
};

/* ---- revoke ---- */

static void check_revoke(struct hm_given *given, struct argp_state *state)
{
    uint32_t *id = given->own;
    const char *word = given->words[0];
    char end;
    if (strlen(word) != 8 || strspn(word, "0123456789abcdefABCDEF") != 8 ||
        sscanf(word, "%8x%c", id, &end) != 1) {
        argp_error(state, "a token's id has 8 hex digits, as `hivemind token list` shows them");
    }
}

static int run_revoke(struct hm_given *given)
{
    const uint32_t *id = given->own;
    struct hm_message reply;
    struct hm_message request =
        HM_MSG(token_change, .token = *id, .timeout_ms = given->options.timeout_ms);
    int code = hm_client_answer(&given->client, &request, given->options.timeout_ms, HM_MSG_answer,
                                &reply);
    if (code == EXIT_OK && given->options.json) {
        hm_json_print_index(reply.answer.index);
    } else if (code == EXIT_OK) {
        printf("%08x is revoked: nobody joins by it any more; who has joined stays\n", *id);
    }
    return code;
}

static const struct hm_command revoke_token = {
    .name = "revoke",
    .words = "ID",
    .help = "revoke a token before it expires",
    .doc = "End a join token before its time: nobody joins by it from then on.\vMachines that have "
           "joined by it stay: `hivemind revoke NAME` puts one out.",
    .example = "3f09a1c4",
    .own_bytes = sizeof(uint32_t),
    .check = check_revoke,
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
