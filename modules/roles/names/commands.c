/* `hivemind names`: registers, checks and releases unique names for applications. */
#include "modules/commands/services/commands.h"
#include "modules/commands/logs/log.h"
#include "modules/roles/names/columns.h"

#include <hivemind/command.h>

#include <sodium.h>
#include <stdio.h>

/* ---- requests ---- */

/* Sends the command's request to the name registry. `reply` receives a message answer. Returns
 * the exit code. */
static int request_registry(struct hm_invocation *invocation, struct hm_message *reply)
{
    HM_LOCAL(hm_buf, bytes);
    const struct hm_message *body = invocation->own;
    struct hm_name log = hm_name_of("role.names");
    hm_message_encode(&bytes, body);
    struct hm_message request = HM_MSG(log_query, .name = log, .data = hm_buf_view(&bytes));
    if (body->kind == HM_MSG_names_register || body->kind == HM_MSG_names_release) {
        request = HM_MSG(log_write, .name = log, .data = hm_buf_view(&bytes));
    }
    return hm_client_request(&invocation->client, &request, HM_LOG_NODE_MS, HM_MSG_answer, reply);
}

/* Decodes the current owner from an answer into `out`, a names_holder. False: the answer has
 * none. */
static bool decode_holder(struct hm_client *client, const struct hm_answer *answer,
                          struct hm_message *out)
{
    return hm_message_decode_only(answer->data, HM_MSG_names_holder, &client->arena, out) == HM_OK;
}

/* ---- register, release, check ---- */

static void report_unregistered(const struct hm_invocation *invocation)
{
    hm_print_error("not found: the name '%s' is not registered", invocation->words[0]);
}

/* Prints the result of a register or release. With --format json it goes to stdout even if it is an
 * error. */
static int print_result(const struct hm_invocation *invocation, const struct hm_answer *answer,
                        const struct hm_names_item *holder, struct hm_bytes owner, const char *done)
{
    const char *name = invocation->words[0];
    int code = hm_status_exit_code((enum hm_status)answer->status);
    if (invocation->options.json) {
        json_t *current_owner = json_null();
        if (holder) {
            current_owner = hm_json_text(holder->owner);
        } else if (answer->status == HM_OK) {
            current_owner = hm_json_text(owner);
        }
        hm_json_print(json_pack("{s:o*, s:s, s:o*, s:I}", "name", json_string(name), "status",
                                hm_status_name((enum hm_status)answer->status), "owner",
                                current_owner, "index", (json_int_t)answer->index));
    } else if (holder) {
        hm_print_error("'%s' belongs to '%.*s'", name, HM_TEXT(holder->owner));
    } else if (answer->status == HM_NOT_FOUND) {
        report_unregistered(invocation);
    } else if (answer->status != HM_OK) {
        return hm_print_status_error(answer->status, answer->reason);
    } else {
        printf("'%s' %s '%.*s'\n", name, done, HM_TEXT(owner));
    }
    return code;
}

static int write_and_print(struct hm_invocation *invocation, struct hm_bytes owner,
                           const char *done)
{
    struct hm_message reply;
    struct hm_message holder;
    int code = request_registry(invocation, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    bool has_holder = decode_holder(&invocation->client, &reply.answer, &holder);
    return print_result(invocation, &reply.answer, has_holder ? &holder.names_holder.item : NULL,
                        owner, done);
}

/* Without --owner a random owner is generated: of two clients that register a name, only one can
 * succeed. */
static int run_register(struct hm_invocation *invocation)
{
    struct hm_message *request = invocation->own;
    struct hm_bytes *owner = &request->names_register.owner;
    char generated[HM_ID_TEXT_BYTES];
    if (!owner->size) {
        struct hm_id id;
        randombytes_buf(id.bytes, sizeof id.bytes);
        *owner = hm_bytes_of_text(hm_id_format(&id, generated));
    }
    return write_and_print(invocation, *owner, "belongs to");
}

static int run_release(struct hm_invocation *invocation)
{
    const struct hm_message *request = invocation->own;
    return write_and_print(invocation, request->names_release.owner, "was released by");
}

static int print_unregistered(const struct hm_invocation *invocation)
{
    if (invocation->options.json) {
        hm_json_print(json_pack("{s:o*, s:n}", "name", json_string(invocation->words[0]), "owner"));
    } else {
        report_unregistered(invocation);
    }
    return hm_status_exit_code(HM_NOT_FOUND);
}

static int run_check(struct hm_invocation *invocation)
{
    struct hm_message reply;
    struct hm_message holder;
    int code = request_registry(invocation, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    if (reply.answer.status == HM_NOT_FOUND) {
        return print_unregistered(invocation);
    }
    if (reply.answer.status != HM_OK ||
        !decode_holder(&invocation->client, &reply.answer, &holder)) {
        return hm_print_status_error(reply.answer.status, reply.answer.reason);
    }
    if (invocation->options.json) {
        hm_json_print(hm_columns_json(hm_names_item_columns, &holder.names_holder.item));
    } else {
        const struct hm_bytes *owner = &holder.names_holder.item.owner;
        printf("%.*s\n", HM_TEXT(*owner));
    }
    return EXIT_OK;
}

/* ---- list ---- */

/* Prints the items of a page as part of one JSON array. Each page is printed immediately,
 * because there may be very many names. */
static void print_items(const struct hm_message *page, bool *any)
{
    json_auto_t *items = hm_columns_json(hm_names_page_columns, &page->names_page);
    json_t *item;
    size_t i;
    json_array_foreach(items, i, item) {
        HM_LOCAL(hm_buf, text);
        hm_json_append_escaped(item, JSON_COMPACT, &text);
        printf("%c\n  %s", *any ? ',' : '[', hm_buf_text(&text));
        *any = true;
    }
}

static int request_page(struct hm_invocation *invocation, const struct hm_buf *after,
                        struct hm_message *page)
{
    struct hm_message *request = invocation->own;
    struct hm_message reply;
    request->names_list.after = hm_buf_view(after);
    int code = request_registry(invocation, &reply);
    if (code == EXIT_OK && (reply.answer.status != HM_OK ||
                            hm_message_decode_only(reply.answer.data, HM_MSG_names_page,
                                                   &invocation->client.arena, page) != HM_OK)) {
        code = hm_print_status_error(reply.answer.status, reply.answer.reason);
    }
    return code;
}

static int run_list(struct hm_invocation *invocation)
{
    HM_LOCAL(hm_text_table, table);
    HM_LOCAL(hm_buf, after);
    struct hm_message page;
    const struct hm_names_page *names = &page.names_page;
    bool any = false;
    int code = request_page(invocation, &after, &page);
    while (code == EXIT_OK) {
        if (invocation->options.json) {
            print_items(&page, &any);
        } else {
            hm_columns_table(hm_names_page_columns, names, &table);
        }
        if (names->last || names->items_count == 0) {
            break;
        }
        struct hm_bytes last = names->items[names->items_count - 1].name;
        hm_buf_set(&after, last);
        code = request_page(invocation, &after, &page);
    }
    if (invocation->options.json && any) {
        puts("\n]"); /* also after an error, so that the output is valid JSON; the exit code reports
                        the error */
    } else if (invocation->options.json && code == EXIT_OK) {
        puts("[]");
    } else if (code == EXIT_OK) {
        hm_text_table_print(&table);
    }
    return code;
}

/* ---- the commands ---- */

#define TEXT_KEY(key_name, ...) {.name = key_name, .type = HM_CONF_TEXT, .max = 255, __VA_ARGS__}
#define NAME_KEY                TEXT_KEY("name", .min = 1, .required = true)

static const struct hm_conf_key register_keys[] = {NAME_KEY, TEXT_KEY("owner", .min = 1), {0}};
static const struct hm_conf_key check_keys[] = {NAME_KEY, {0}};
static const struct hm_conf_key release_keys[] = {
    NAME_KEY, TEXT_KEY("owner", .min = 1, .required = true), {0}};
static const struct hm_conf_key list_keys[] = {TEXT_KEY("prefix", .min = 0), {0}};

static const struct argp_option register_options[] = {
    {"owner", 'o', "OWNER", 0,
     "Owner of the name: any text that identifies the owner, required later to release the name. "
     "By default, a random owner is generated and returned",
     0},
    {0}};
static const struct argp_option release_options[] = {
    {"owner", 'o', "OWNER", 0, "Owner of the name", 0}, {0}};
static const struct argp_option no_options[] = {{0}};

static const struct hm_command register_command = {
    .name = "register",
    .words = "NAME [--owner OWNER]",
    .example = "printer --owner alice",
    .help = "register a name for an owner, if it is available",
    .options = register_options,
    .operation =
        &(const struct hm_operation){{.kind = HM_MSG_names_register}, HM_MSG_answer, register_keys},
    .context_bytes = sizeof(struct hm_message),
    .check = hm_operation_read_parameters,
    .run = run_register,
};

static const struct hm_command check_command = {
    .name = "check",
    .words = "NAME",
    .example = "printer",
    .help = "show the owner of a name",
    .options = no_options,
    .operation =
        &(const struct hm_operation){{.kind = HM_MSG_names_check}, HM_MSG_names_holder, check_keys},
    .context_bytes = sizeof(struct hm_message),
    .check = hm_operation_read_parameters,
    .run = run_check,
};

static const struct hm_command release_command = {
    .name = "release",
    .words = "NAME --owner OWNER",
    .example = "printer --owner alice",
    .help = "release a name, as its owner",
    .options = release_options,
    .operation =
        &(const struct hm_operation){{.kind = HM_MSG_names_release}, HM_MSG_answer, release_keys},
    .context_bytes = sizeof(struct hm_message),
    .check = hm_operation_read_parameters,
    .run = run_release,
};

static const struct hm_command list_command = {
    .name = "list",
    .words = "[PREFIX]",
    .example = "pri",
    .help = "list names and their owners",
    .options = no_options,
    .operation =
        &(const struct hm_operation){{.kind = HM_MSG_names_list}, HM_MSG_names_page, list_keys},
    .context_bytes = sizeof(struct hm_message),
    .check = hm_operation_read_parameters,
    .run = run_list,
};

static const struct hm_command *const verbs[] = {&register_command, &check_command,
                                                 &release_command, &list_command, NULL};

static const struct hm_command group = {
    .name = "names",
    .words = "COMMAND",
    .help = "register, check and release unique names for applications",
    .doc = "Manage unique names for applications. Control nodes with role names store the names.",
    .verbs = verbs,
};

const struct hm_commands hm_names_commands = {
    .abi = HM_ABI, .internal = (const struct hm_command *const[]){&group, NULL}};
