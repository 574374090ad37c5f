/* Helper for commands such as `hivemind vip list`, whose reply is a JSON array of objects. */
#pragma once

#include "core/base/json_text.h"

#include <hivemind/command.h>
#include <string.h>

/* Sends request `number` to the role, and prints the reply as a table of the values at `keys`.
 * `keys` and `headings` are NULL-terminated. A number's unit is the suffix of its key, as in
 * unreachable_s. Returns the exit code. */
static inline int hm_list_values(struct hm_cli *cli, uint32_t number, const char *const *headings,
                                 const char *const *keys)
{
    struct hm_cli_reply answer;
    json_t *item;
    size_t i;
    int code = hm_cli_request(cli, number, NULL, 0, 0, &answer);
    if (code == 0) {
        (void)hm_cli_json_value(cli, NULL, answer.body, answer.size);
        json_auto_t *items = json_loadb((const char *)answer.body, answer.size, 0, NULL);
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
