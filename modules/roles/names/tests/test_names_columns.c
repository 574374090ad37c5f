/* Tests the table and JSON output for a page of names. */
#include "core/plugin_host/output/json.h"
#include "modules/roles/names/columns.h"
#include "tests/unit/test.h"

TEST(pages_share_a_table)
{
    struct hm_names_item items[] = {
        {hm_bytes_of_text("printer"), hm_bytes_of_text("ann"), 5, 1250}};
    struct hm_names_page page = {.items = items, .items_count = 1};
    HM_LOCAL(hm_text_table, table);
    HM_LOCAL(hm_buf, text);
    hm_columns_table(hm_names_page_columns, &page, &table);
    hm_columns_table(hm_names_page_columns, &page, &table);
    assert_int_equal(table.columns, 3);
    assert_int_equal(table.count, 9); /* the headings once, and one row per page */
    json_auto_t *json = hm_columns_json(hm_names_page_columns, &page);
    hm_json_append(json, JSON_COMPACT, &text);
    assert_string_equal(hm_buf_text(&text), "[{\"name\":\"printer\",\"owner\":\"ann\",\"index\":5,"
                                            "\"time\":\"1970-01-01T00:00:01.250Z\"}]");
}
