#include "modules/roles/names/columns.h"

static json_t *time_json(const void *, const void *field)
{
    return json_string(HM_TIME_TEXT(*(const uint64_t *)field));
}

const struct hm_column hm_names_item_columns[] = {
    {"NAME", "name", HM_AT(names_item, name)},
    {"OWNER", "owner", HM_AT(names_item, owner)},
    {NULL, "index", HM_AT(names_item, index)},
    {"SINCE", "time", HM_AT(names_item, time_ms), .value = time_json, .value_type = "string"},
    {0}};
static const struct hm_rows names_items = {hm_names_item_columns, sizeof(struct hm_names_item),
                                           NULL};
const struct hm_column hm_names_page_columns[] = {
    {.key = HM_BARE_VALUE, HM_LIST_AT(names_page, items, &names_items)}, {0}};
