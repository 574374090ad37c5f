#include "core/state/authorization/name_lists.h"

#include "core/state/authorization/authorization_rules.h"

#include <stdio.h>
#include <string.h>

#define PAGE_LISTS_MAX 1024u /* the limit of a message name_lists_reply */

#define HOST_PREFIX HM_NAME_LISTS_PREFIX HM_NAME_LIST_HOST

static const struct hm_authorization_record_path all_lites = {
    HM_NAME_LISTS_PREFIX HM_NAME_LIST_ALL_LITES};

struct hm_authorization_record_path hm_name_list_path(const struct hm_name *host)
{
    struct hm_authorization_record_path path = {HOST_PREFIX};
    struct hm_name lower = hm_name_lower(host);
    memcpy(path.text + strlen(HOST_PREFIX), lower.text, lower.size);
    return host->size ? path : all_lites;
}

struct hm_authorization_record_path hm_name_list_token_path(uint32_t token)
{
    struct hm_authorization_record_path path;
    snprintf(path.text, sizeof path.text, HM_NAME_LISTS_PREFIX HM_NAME_LIST_TOKEN "%08x", token);
    return path;
}

bool hm_name_list_read_path(struct hm_bytes key, struct hm_name *host)
{
    size_t prefix = strlen(HOST_PREFIX);
    if (hm_text_is(key, all_lites.text)) {
        *host = (struct hm_name){0};
        return true;
    }
    return key.size > prefix && hm_bytes_has_prefix(key, hm_bytes_of_text(HOST_PREFIX)) &&
           hm_name_set(host, (const char *)key.data + prefix, key.size - prefix);
}

struct hm_name_list_hosts hm_name_list_hosts_of(const struct hm_name *holder)
{
    return (struct hm_name_list_hosts){{*holder, hm_authorization_nginx_of(holder)}};
}

struct hm_name_list hm_name_list_read(struct hm_bytes value)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    return hm_message_decode_only(value, HM_MSG_name_list, &arena, &message) == HM_OK
               ? message.name_list
               : (struct hm_name_list){0};
}

bool hm_view_name_list(const struct hm_view *view, struct hm_authorization_record_path path,
                       struct hm_name_list *out)
{
    const struct hm_record *record =
        hm_records_of(&view->records, HM_SCOPE_PERMITS, hm_bytes_of_text(path.text));
    if (record) {
        *out = hm_name_list_read(record->value);
    }
    return record != NULL;
}

struct hm_bytes hm_view_names(const struct hm_view *view, struct hm_authorization_record_path path)
{
    struct hm_name_list list;
    return hm_view_name_list(view, path, &list) ? list.names : hm_bytes_of_text(HM_NAMES_ANY);
}

/* While all lite clients are admitted, any client can take a name that is authorized for another
 * key. That client must not get the list of the name. */
static bool is_anonymous_lite(const struct hm_view *view, const struct hm_id *id,
                              const struct hm_name *name)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization own;
    return hm_authorization_allows_all_lites(view) &&
           !(hm_authorization_get(view, hm_authorization_path("lite", name), &arena, &own) &&
             hm_id_equal(&own.key.id, id));
}

bool hm_view_name_list_of(const struct hm_view *view, const struct hm_id *id,
                          const struct hm_name *name, bool is_lite, struct hm_name_list *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization key_entry;
    struct hm_name stem;
    if (is_lite && is_anonymous_lite(view, id, name)) {
        return hm_view_name_list(view, all_lites, out);
    }
    /* The name NAME-nginx does not identify the machine, but the entry of the key does. */
    if (!is_lite && hm_authorization_is_nginx_name(name, &stem) &&
        hm_authorization_get(view, hm_authorization_key_path(id), &arena, &key_entry)) {
        name = &key_entry.name;
    }
    return hm_view_name_list(view, hm_name_list_path(name), out);
}

void hm_view_name_lists(const struct hm_view *view, const struct hm_name_lists_query *query,
                        struct hm_arena *arena, struct hm_name_lists_reply *out)
{
    const struct hm_records *records = &view->records;
    const size_t skipped = strlen(HM_NAME_LISTS_PREFIX);
    struct hm_name scope = hm_name_of(HM_SCOPE_PERMITS);
    HM_LOCAL(hm_buf, after);
    hm_buf_printf(&after, HM_NAME_LISTS_PREFIX "%.*s", HM_TEXT(query->after));
    size_t end = hm_authorization_range(view, "names").end;
    out->lists = hm_arena_alloc(arena, PAGE_LISTS_MAX, sizeof *out->lists);
    for (size_t at = hm_records_after(records, &scope, hm_buf_view(&after));
         at < end && out->lists_count < PAGE_LISTS_MAX; at++) {
        const struct hm_record *record = records->items[at];
        out->lists[out->lists_count++] =
            (struct hm_pair){{record->key.data + skipped, record->key.size - skipped},
                             hm_name_list_read(record->value).names};
    }
}
