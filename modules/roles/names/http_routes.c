/* The HTTP routes for unique names, equivalent to `hivemind names`. */
#include "core/plugin_host/output/json.h"
#include "modules/roles/names/columns.h"

#include <hivemind/http.h>

#include <sodium.h>

/* ---- requests ---- */

static struct hm_bytes get_text(const struct hm_http_input *input, const char *parameter)
{
    const char *text = hm_conf_text(input->parameters, parameter);
    return hm_bytes_of_text(text ? text : "");
}

/* Generates a random owner if none is given, so that only one of two such clients gets the name. */
static bool encode_register(const struct hm_http_input *input, struct hm_http_message *message,
                            struct hm_buf *)
{
    struct hm_bytes owner = get_text(input, "owner");
    char generated[HM_ID_TEXT_BYTES];
    if (owner.size == 0) {
        struct hm_id id;
        randombytes_buf(id.bytes, sizeof id.bytes);
        owner = hm_bytes_of_text(hm_id_format(&id, generated));
    }
    hm_message_encode(&message->body, &HM_MSG(names_register, get_text(input, "name"), owner));
    return true;
}

static bool encode_release(const struct hm_http_input *input, struct hm_http_message *message,
                           struct hm_buf *)
{
    hm_message_encode(&message->body,
                      &HM_MSG(names_release, get_text(input, "name"), get_text(input, "owner")));
    return true;
}

static bool encode_check(const struct hm_http_input *input, struct hm_http_message *message,
                         struct hm_buf *)
{
    hm_message_encode(&message->body, &HM_MSG(names_check, get_text(input, "name")));
    return true;
}

static bool encode_list(const struct hm_http_input *input, struct hm_http_message *message,
                        struct hm_buf *)
{
    hm_message_encode(&message->body, &HM_MSG(names_list, .prefix = get_text(input, "prefix"),
                                              .after = get_text(input, "after")));
    return true;
}

/* ---- responses ---- */

/* Takes ownership of `json`. */
static void put_json(json_t *json, struct hm_http_output *output)
{
    hm_json_append(json, JSON_COMPACT, &output->body);
    hm_buf_append_text(&output->body, "\n");
    json_decref(json);
}

/* Responds with the name and the owner of the request, because a successful write has no reply
 * body. */
static void decode_write(const struct hm_http_input *input, struct hm_bytes,
                         struct hm_http_output *output)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message sent;
    enum hm_status status = hm_message_decode_first(input->message, &arena, &sent);
    HM_ASSERT(status == HM_OK);
    bool is_register = sent.kind == HM_MSG_names_register;
    struct hm_bytes owner = is_register ? sent.names_register.owner : sent.names_release.owner;
    output->status = is_register ? 201 : 200;
    put_json(json_pack("{s:o, s:o, s:I}", "name", hm_json_text(get_text(input, "name")), "owner",
                       hm_json_text(owner), "index", (json_int_t)input->index),
             output);
}

static bool decode_conflict(const struct hm_http_input *input, struct hm_bytes reply,
                            struct hm_http_output *output)
{
    const char *name = hm_conf_text(input->parameters, "name");
    HM_LOCAL(hm_arena, arena);
    struct hm_message holder;
    if (hm_message_decode_only(reply, HM_MSG_names_holder, &arena, &holder) != HM_OK) {
        return false;
    }
    output->status = 409;
    put_json(json_pack("{s:s+, s:s, s:o}", "error", "the name is registered to another owner: ",
                       name, "name", name, "owner", hm_json_text(holder.names_holder.item.owner)),
             output);
    return true;
}

static void decode_query(const struct hm_http_input *, struct hm_bytes reply,
                         struct hm_http_output *output)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    if (hm_message_decode_only(reply, HM_MSG_names_holder, &arena, &message) == HM_OK) {
        put_json(hm_columns_json(hm_names_item_columns, &message.names_holder.item), output);
    } else if (hm_message_decode_only(reply, HM_MSG_names_page, &arena, &message) == HM_OK) {
        put_json(hm_columns_json(hm_names_page_columns, &message.names_page), output);
    } else {
        output->status = 502;
        hm_buf_append_text(&output->body, "cannot decode the reply of the name registry");
    }
}

/* ---- the table ---- */

#define TEXT_KEY(key_name, key_help, ...) \
    {.name = key_name, .type = HM_CONF_TEXT, .help = key_help, .max = 255, __VA_ARGS__}
#define NAME_KEY \
    TEXT_KEY("name", "The unique name, which can be any text", .min = 1, .required = true)
#define PARAMETERS(keys) {keys, HM_COUNT(keys), "Request parameters."}
#define ITEM_EXAMPLE                                                           \
    "{\"name\": \"user:ann\", \"owner\": \"chat-1\", \"index\": 7, \"time\": " \
    "\"2026-01-31T18:00:00.000Z\"}"

static const struct hm_conf_key check_keys[] = {NAME_KEY};
static const struct hm_conf_key register_keys[] = {
    NAME_KEY,
    TEXT_KEY("owner",
             "Owner of the name: any text that identifies the owner, required later to release the "
             "name. By default, a random owner is generated and returned",
             .min = 1),
};
static const struct hm_conf_key release_keys[] = {
    NAME_KEY,
    TEXT_KEY("owner", "Owner of the name", .min = 1, .required = true),
};
static const struct hm_conf_key list_keys[] = {
    TEXT_KEY("prefix", "Only names with this prefix", .absent = "all"),
    TEXT_KEY("after", "Last name of the previous page. An empty page marks the end of the list",
             .absent = "the first page"),
};

static const struct hm_http_path paths[] = {
    {.method = "GET",
     .path = "/names/{name}",
     .permission = HM_HTTP_READ,
     .help = "get the owner of a name",
     .parameters = PARAMETERS(check_keys),
     .example = "$URL/names/user:ann",
     .response = ITEM_EXAMPLE,
     .destination = HM_HTTP_TO_LOG_QUERY,
     .encode = encode_check,
     .decode = decode_query},
    {.method = "POST",
     .path = "/names/{name}",
     .permission = HM_HTTP_WRITE,
     .subject = "name",
     .help =
         "register a name for an owner; if the name is taken, returns 409 with the current owner",
     .parameters = PARAMETERS(register_keys),
     .example = "$URL/names/user:ann -d '{\"owner\": \"chat-1\"}'",
     .response = "{\"name\": \"user:ann\", \"owner\": \"chat-1\", \"index\": 7}",
     .destination = HM_HTTP_TO_LOG_WRITE,
     .encode = encode_register,
     .decode = decode_write,
     .decode_error = decode_conflict},
    {.method = "DELETE",
     .path = "/names/{name}",
     .permission = HM_HTTP_WRITE,
     .subject = "name",
     .help = "release a name; the request must specify the current owner",
     .parameters = PARAMETERS(release_keys),
     .example = "-X DELETE \"$URL/names/user:ann?owner=chat-1\"",
     .response = "{\"name\": \"user:ann\", \"owner\": \"chat-1\", \"index\": 8}",
     .destination = HM_HTTP_TO_LOG_WRITE,
     .encode = encode_release,
     .decode = decode_write,
     .decode_error = decode_conflict},
    {.method = "GET",
     .path = "/names",
     .permission = HM_HTTP_READ,
     .help = "list names in sorted order, one page at a time",
     .parameters = PARAMETERS(list_keys),
     .example = "\"$URL/names?prefix=user:\"",
     .response = "[" ITEM_EXAMPLE "]",
     .destination = HM_HTTP_TO_LOG_QUERY,
     .encode = encode_list,
     .decode = decode_query},
    {0},
};

const struct hm_http_routes hm_names_http_routes = {.abi = HM_ABI, .list = paths};
