/* `hivemind names`: registers, checks and releases unique names for applications. */
#include "core/cli/log.h"
#include "core/wire/role_request.h"

#include <sodium.h>
#include <stdio.h>

/* ---- requests ---- */

/* Sends the command's request to the name registry. `reply` receives a message answer. Returns
 * the exit code. */
static int ask_registry(struct hm_given *given, struct hm_message *reply)
{
    HM_LOCAL(hm_buf, bytes);
    struct hm_message request;
    hm_names_ask_wrap(given->own, &bytes, &request);
    return hm_client_ask(&given->client, &request, HM_LOG_NODE_MS, HM_MSG_answer, reply);
}

/* Decodes the current owner from an answer into `out`, a names_holder. False: the answer has
 * none. */
static bool holder_of(struct hm_client *client, const struct hm_answer *answer,
                      struct hm_message *out)
{
    return hm_message_decode_only(answer->data, HM_MSG_names_holder, &client->arena, out) == HM_OK;
}

/* ---- register, release, check ---- */

static void complain_unregistered(const struct hm_given *given)
{
    hm_complain("not found: the name '%s' is not registered", given->words[0]);
}

/* Prints the result of a register or release. With --format json it goes to stdout even if it is an
 * error. */
static int tell_answer(const struct hm_given *given, const struct hm_answer *answer,
                       const struct hm_names_item *holder, struct hm_bytes owner, const char *done)
{
    const char *name = given->words[0];
    int code = hm_status_exit_code((enum hm_status)answer->status);
    if (given->options.json) {
        json_t *has = holder                    ? hm_json_text(holder->owner)
                      : answer->status == HM_OK ? hm_json_text(owner)
                                                : json_null();
        hm_json_print(json_pack("{s:o*, s:s, s:o*, s:I}", "name", json_string(name), "status",
                                hm_status_name((enum hm_status)answer->status), "owner", has,
                                "index", (json_int_t)answer->index));
    } else if (holder) {
        hm_complain("'%s' belongs to '%.*s'", name, HM_TEXT(holder->owner));
    } else if (answer->status == HM_NOT_FOUND) {
        complain_unregistered(given);
    } else if (answer->status != HM_OK) {
        return hm_complain_status(answer->status, answer->reason);
    } else {
        printf("'%s' %s '%.*s'\n", name, done, HM_TEXT(owner));
    }
    return code;
}

static int write_and_tell(struct hm_given *given, struct hm_bytes owner, const char *done)
{
    struct hm_message reply;
    struct hm_message holder;
    int code = ask_registry(given, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    bool told = holder_of(&given->client, &reply.answer, &holder);
    return tell_answer(given, &reply.answer, told ? &holder.names_holder.item : NULL, owner, done);
}

/* Without --owner a random owner is generated: of two clients that register a name, only one can
 * succeed. */
int hm_run_names_register(struct hm_given *given)
{
    struct hm_message *question = given->own;
    struct hm_bytes *owner = &question->names_register.owner;
    char drawn[HM_ID_TEXT_BYTES];
    if (!owner->size) {
        struct hm_id id;
        randombytes_buf(id.bytes, sizeof id.bytes);
        *owner = hm_bytes_of_text(hm_id_format(&id, drawn));
    }
    return write_and_tell(given, *owner, "belongs to");
}

int hm_run_names_release(struct hm_given *given)
{
    const struct hm_message *question = given->own;
    return write_and_tell(given, question->names_release.owner, "was released by");
}

static int tell_nobody(const struct hm_given *given)
{
    if (given->options.json) {
        hm_json_print(json_pack("{s:o*, s:n}", "name", json_string(given->words[0]), "owner"));
    } else {
        complain_unregistered(given);
    }
    return hm_status_exit_code(HM_NOT_FOUND);
}

int hm_run_names_check(struct hm_given *given)
{
    struct hm_message reply;
    struct hm_message holder;
    int code = ask_registry(given, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    if (reply.answer.status == HM_NOT_FOUND) {
        return tell_nobody(given);
    }
    if (reply.answer.status != HM_OK || !holder_of(&given->client, &reply.answer, &holder)) {
        return hm_complain_status(reply.answer.status, reply.answer.reason);
    }
    if (given->options.json) {
        hm_json_print(hm_show_json(&holder));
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
    json_auto_t *items = hm_show_json(page);
    json_t *item;
    size_t i;
    json_array_foreach(items, i, item) {
        HM_LOCAL(hm_buf, text);
        hm_json_append_shown(item, JSON_COMPACT, &text);
        printf("%c\n  %s", *any ? ',' : '[', hm_buf_text(&text));
        *any = true;
    }
}

static int ask_page(struct hm_given *given, const struct hm_buf *after, struct hm_message *page)
{
    struct hm_message *question = given->own;
    struct hm_message reply;
    question->names_list.after = hm_buf_view(after);
    int code = ask_registry(given, &reply);
    if (code == EXIT_OK && (reply.answer.status != HM_OK ||
                            hm_message_decode_only(reply.answer.data, HM_MSG_names_page,
                                                   &given->client.arena, page) != HM_OK)) {
        code = hm_complain_status(reply.answer.status, reply.answer.reason);
    }
    return code;
}

int hm_run_names_list(struct hm_given *given)
{
    HM_LOCAL(hm_text_table, sheet);
    HM_LOCAL(hm_buf, after);
    struct hm_message page;
    const struct hm_names_page *names = &page.names_page;
    bool any = false;
    int code = ask_page(given, &after, &page);
    while (code == EXIT_OK) {
        if (given->options.json) {
            print_items(&page, &any);
        } else {
            hm_show_table(&page, &sheet);
        }
        if (names->last || names->items_count == 0) {
            break;
        }
        struct hm_bytes last = names->items[names->items_count - 1].name;
        hm_buf_set(&after, last);
        code = ask_page(given, &after, &page);
    }
    if (given->options.json && any) {
        puts("\n]"); /* also after an error, so that the output is valid JSON; the exit code reports
                        the error */
    } else if (given->options.json && code == EXIT_OK) {
        puts("[]");
    } else if (code == EXIT_OK) {
        hm_text_table_print(&sheet);
    }
    return code;
}

/* ---- the group ---- */

static const struct hm_command *const verbs[] = {
    &hm_command_names_register,
    &hm_command_names_check,
    &hm_command_names_release,
    &hm_command_names_list,
    NULL,
};

const struct hm_command hm_command_names = {
    .name = "names",
    .words = "COMMAND",
    .help = "register, check and release unique names for applications",
    .doc = "Manage unique names for applications. Control nodes with role names store the names.",
    .verbs = verbs,
};
