/* JSON helpers for plugins that use jansson. Link such a plugin with -ljansson. */
#ifndef HIVEMIND_JSON_H
#define HIVEMIND_JSON_H

#include <hivemind/command.h>
#include <hivemind/types.h>

#include <jansson.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Returns the string at `key`, or "" if it is missing or not a string. */
static inline const char *hm_json_text_at(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text ? text : "";
}

/* Returns a new string with the base64 encoding of `bytes` (RFC 4648, section 4). */
json_t *hm_json_base64(struct hm_bytes bytes);
/* Serializes any JSON value, with the shortest number format that round-trips. `flags` are
 * jansson's dump flags. */
void hm_json_append(const json_t *json, size_t flags, struct hm_buf *out);
/* Like hm_json_append, but escapes control and bidirectional characters for a terminal. */
void hm_json_append_escaped(const json_t *json, size_t flags, struct hm_buf *out);

/* Sends request `number` to the role, and prints the reply as a table of the values at `keys`.
 * `keys` and `headings` are NULL-terminated. A number's unit is the suffix of its key, as in
 * unreachable_s. Returns the exit code. */
static inline int hm_cli_request_table(struct hm_cli *cli, uint32_t number,
                                       const char *const *headings, const char *const *keys)
{
    struct hm_cli_reply reply;
    json_t *item;
    size_t i;
    int code = hm_cli_request(cli, number, NULL, 0, 0, &reply);
    if (code == 0) {
        (void)hm_cli_json_value(cli, NULL, reply.body, reply.size);
        json_auto_t *items = json_loadb((const char *)reply.body, reply.size, 0, NULL);
        hm_cli_table(cli, headings);
        json_array_foreach(items, i, item) {
            for (size_t k = 0; keys[k]; k++) {
                json_int_t amount = json_integer_value(json_object_get(item, keys[k]));
                const char *unit = strrchr(keys[k], '_');
                if (amount) {
                    hm_cli_cell(cli, "%lld%s%s", amount, unit ? " " : "", unit ? unit + 1 : "");
                } else {
                    const char *text = hm_json_text_at(item, keys[k]);
                    hm_cli_cell(cli, "%s", *text ? text : "-");
                }
            }
        }
    }
    return code;
}

#ifdef __cplusplus
}
#endif

#endif
