#include "modules/commands/authorization/name_lists.h"

#include "modules/lib/client/reply_printer.h"

#include <ctype.h>
#include <string.h>

#define NO_NAMES "none"

struct hm_bytes hm_option_names(struct argp_state *state, char *text)
{
    HM_LOCAL(hm_buf, why);
    for (char *at = text; *at; at++) {
        *at = (char)tolower((unsigned char)*at);
    }
    if (*text == '\0') { /* probably an unset shell variable, which must not lift all limits */
        argp_error(state, "--names is empty: use " NO_NAMES " to permit no name, or '" HM_NAMES_ANY
                          "' to permit every name");
    }
    struct hm_bytes names = hm_bytes_of_text(strcmp(text, NO_NAMES) == 0 ? "" : text);
    if (!hm_names_are_valid(names, &why)) {
        argp_error(state, "cannot use --names: %s", hm_buf_text(&why));
    }
    return names;
}

struct hm_bytes hm_names_as_option(struct hm_bytes names)
{
    return names.size ? names : hm_bytes_of_text(NO_NAMES);
}

int hm_name_lists_fetch(struct hm_client *client, struct hm_name_lists *out)
{
    struct hm_message query = HM_MSG(name_lists_query);
    struct hm_message reply;
    int code;
    while ((code = hm_client_request(client, &query, 0, HM_MSG_name_lists_reply, &reply)) ==
               EXIT_OK &&
           reply.name_lists_reply.lists_count > 0) {
        HM_EACH(reply.name_lists_reply.lists, reply.name_lists_reply.lists_count, list) {
            query.name_lists_query.after = hm_arena_copy(&out->arena, list->key);
            HM_APPEND(out->items, out->count) = (struct hm_pair){
                query.name_lists_query.after, hm_arena_copy(&out->arena, list->value)};
        }
    }
    return code;
}

struct hm_bytes hm_name_lists_find(const struct hm_name_lists *lists,
                                   struct hm_authorization_record_path path)
{
    struct hm_bytes key = hm_bytes_of_text(path.text + strlen(HM_NAME_LISTS_PREFIX));
    size_t at = HM_SEARCH(lists->count, i, hm_bytes_compare(lists->items[i].key, key) < 0);
    return at < lists->count && hm_bytes_equal(lists->items[at].key, key)
               ? lists->items[at].value
               : hm_bytes_of_text(HM_NAMES_ANY);
}

void hm_name_lists_fini(struct hm_name_lists *lists)
{
    hm_free(lists->items);
    hm_arena_fini(&lists->arena);
}

int hm_name_lists_print(struct hm_invocation *invocation)
{
    const struct hm_bytes host = hm_bytes_of_text(HM_NAME_LIST_HOST);
    HM_LOCAL(hm_name_lists, lists);
    int code = hm_name_lists_fetch(&invocation->client, &lists);
    if (code != EXIT_OK) {
        return code;
    }
    HM_FILTER(lists.items, lists.count, list,
              !hm_bytes_has_prefix(list->key, hm_bytes_of_text(HM_NAME_LIST_TOKEN)));
    HM_EACH(lists.items, lists.count, list) {
        list->key = hm_bytes_has_prefix(list->key, host)
                        ? (struct hm_bytes){list->key.data + host.size, list->key.size - host.size}
                        : hm_bytes_of_text("*"); /* all lite clients */
    }
    hm_print_reply(invocation, &HM_MSG(name_lists_reply, .lists = lists.items,
                                       .lists_count = (uint32_t)lists.count));
    return EXIT_OK;
}
