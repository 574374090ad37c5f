#include "modules/roles/store/list_order.h"
#include "modules/roles/store/json_format.h"
#include "modules/roles/store/row_merge.h"

#include <hivemind/base.h>

#define TEXT_MAX HM_STORE_SORTED_BYTES
/* Digits appended when no position is left between two items; adds 33 million positions. */
#define EXTRA_DIGITS  5
#define RANDOM_DIGITS 4 /* number of random digits at the end of a position */

static const char digits[] = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";

static void add_to_digits(uint8_t *number, size_t size, int carry)
{
    for (size_t i = size; carry && i-- > 0;) {
        int sum = number[i] + carry;
        number[i] = (uint8_t)(sum & 31);
        carry = (sum - number[i]) / 32;
    }
}

static bool read_digits(struct hm_bytes text, uint8_t *number)
{
    memset(number, 0, TEXT_MAX);
    for (size_t i = 0; i < text.size && i < TEXT_MAX; i++) {
        const char *digit = text.data[i] ? strchr(digits, text.data[i]) : NULL;
        if (!digit) {
            return false;
        }
        number[i] = (uint8_t)(digit - digits);
    }
    return text.size <= TEXT_MAX;
}

/* Positions are base-32 fractions, and the new position is nearly as short as possible. It is
 * placed close to the longer neighbor, which was created later. Repeated insertions at one point
 * therefore do not lengthen the positions, whether they go before or after the previous row. */
bool hm_list_order_between(struct hm_bytes before, struct hm_bytes next, struct hm_buf *out)
{
    static const int steps[] = {1024, 256, 64, 16, 4, 1};
    uint8_t low[TEXT_MAX];
    uint8_t high[TEXT_MAX];
    uint8_t new[TEXT_MAX];
    bool counts_up = next.size == 0 || before.size > next.size;
    if (!read_digits(before, low) || !read_digits(next, high)) {
        return false;
    }
    for (size_t size = EXTRA_DIGITS; size + RANDOM_DIGITS <= TEXT_MAX; size += EXTRA_DIGITS) {
        for (size_t i = 0; i < HM_COUNT(steps); i++) {
            memset(new, 0, sizeof new);
            memcpy(new, counts_up ? low : high, size);
            add_to_digits(new, size, counts_up ? steps[i] : -steps[i]);
            for (size_t j = size; j < size + RANDOM_DIGITS; j++) {
                new[j] = (uint8_t)(1 + randombytes_uniform(31));
            }
            if (memcmp(new, low, sizeof new) > 0 &&
                (next.size == 0 || memcmp(new, high, sizeof new) < 0)) {
                for (size_t j = 0; j < size + RANDOM_DIGITS; j++) {
                    hm_put_u8(out, (uint8_t)digits[new[j]]);
                }
                return true;
            }
        }
    }
    return false;
}

static json_t *text_between(sqlite3_stmt *statement)
{
    HM_LOCAL(hm_buf, text);
    struct hm_bytes before = {0};
    if (sqlite3_column_type(statement, 0) == SQLITE_TEXT) {
        before = hm_store_column(statement, 0);
    }
    bool is_found = hm_list_order_between(before, hm_store_column(statement, 1), &text);
    return is_found ? json_stringn((const char *)text.data, text.size) : NULL;
}

/* Computes the new position. Returns NULL if none is available, for example between rows with
 * equal positions, or if the search timed out. A position is a string, and so cannot sort before a
 * number. */
static json_t *compute_position(struct hm_store_file *file, const struct hm_store_change *change,
                                struct hm_bytes list, int64_t now_ms)
{
#define ANCHOR_POSITION_SQL "(SELECT fields(cells, ?1) FROM kept WHERE key = ?6 AND ends > ?4)"
    HM_LOCAL(hm_buf, by);
    HM_LOCAL(hm_buf, end);
    json_t *position = NULL;
    hm_row_quote(change->by, &by);
    hm_buf_append(&end, list.data, list.size);
    hm_put_u8(&end, 0xff);
    sqlite3_stmt *statement = hm_store_sql(
        file,
        "SELECT " ANCHOR_POSITION_SQL
        ", min(place) FROM (SELECT key, fields(cells, ?1) AS place FROM kept "
        "WHERE key >= ?2 AND key < ?3 AND ends > ?4 AND key <> ?5 LIMIT -1) WHERE (place, key) > "
        "(ifnull(" ANCHOR_POSITION_SQL ", -9e999), ?6)",
        "tttitt", hm_buf_view(&by), list, hm_buf_view(&end), now_ms, change->key, change->behind);
    if (hm_store_step(file, statement)) {
        int next = sqlite3_column_type(statement, 1);
        bool is_number = next == SQLITE_INTEGER || next == SQLITE_FLOAT;
        position = is_number ? NULL : text_between(statement);
        sqlite3_reset(statement);
    }
    return position;
}

static enum hm_status set_position(struct hm_store_file *file, struct hm_store_change *change,
                                   int64_t now_ms, struct hm_arena *arena, struct hm_buf *why)
{
    const uint8_t *colon = memrchr(change->key.data, ':', change->key.size);
    struct hm_bytes list = {change->key.data, colon ? (size_t)(colon - change->key.data) + 1 : 0};
    if (change->behind.size && !(hm_bytes_has_prefix(change->behind, list) &&
                                 hm_store_has_row(file, change->behind, now_ms))) {
        hm_buf_printf(why, "row %.*s does not exist in this list: reload the list",
                      HM_TEXT(change->behind));
        return HM_NOT_FOUND;
    }
    json_t *position = compute_position(file, change, list, now_ms);
    enum hm_status status = hm_store_file_error(file);
    if (!position) {
        hm_buf_printf(why,
                      status == HM_TIMEOUT
                          ? "the list is too long to position a row by field %.*s: a list consists "
                            "of all keys with the same prefix up to the last colon"
                          : "no position is left between these rows: renumber field %.*s in all "
                            "rows of the list",
                      HM_TEXT(change->by));
        if (status == HM_TIMEOUT) {
            return HM_TOO_LARGE;
        }
        return status == HM_OK ? HM_BAD_ARGUMENT : status;
    }
    json_auto_t *row = change->row.size ? json_loadb((const char *)change->row.data,
                                                     change->row.size, JSON_REJECT_DUPLICATES, NULL)
                                        : json_object();
    json_auto_t *name = json_stringn((const char *)change->by.data, change->by.size);
    if (json_object_set_new(row, json_string_value(name), position) == 0) {
        change->row = hm_store_json_text(row, arena);
    }
    return HM_OK;
}

enum hm_status hm_list_order_set(struct hm_store_file *file, struct hm_store_write *write,
                                 int64_t now_ms, struct hm_arena *arena, struct hm_buf *why)
{
    enum hm_status status = HM_OK;
    for (uint32_t i = 0; i < write->changes_count && status == HM_OK; i++) {
        if (write->changes[i].by.size) {
            status = set_position(file, &write->changes[i], now_ms, arena, why);
        }
    }
    return status;
}
