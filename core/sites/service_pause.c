#include "core/sites/service_pause.h"

#include "core/base/typed_text.h"
#include "core/base/utf8.h"
#include "core/conf/networks.h"
#include "core/wire/feature.h"

#include <inttypes.h>
#include <string.h>

#define NO_EXCEPTION "-"

static constexpr uint64_t OVERDUE_RETRY_SECONDS = 60;
static constexpr size_t END_DIGITS_MAX = 14; /* reaches the year 5138 */

static bool are_networks_valid(struct hm_bytes list)
{
    return hm_utf8_is_printable(list) && !memchr(list.data, ' ', list.size) &&
           hm_networks_find(list, nullptr) != HM_MATCH_INVALID_LIST;
}

static bool is_message_valid(struct hm_bytes message)
{
    HM_LOCAL(hm_buf, unmarked);
    hm_typed_text_omit_direction_marks(message, &unmarked);
    /* The first test keeps invalid bytes around a mark from passing as one character. */
    return hm_utf8_is_plain(message) && hm_utf8_is_printable(hm_buf_view(&unmarked));
}

void hm_pause_clean(struct hm_pause *pause, struct hm_arena *arena)
{
    HM_LOCAL(hm_buf, except);
    HM_LOCAL(hm_buf, message);
    hm_typed_text_clean_list(pause->except, &except);
    hm_typed_text_clean_line(pause->message, &message);
    pause->except = hm_arena_copy(arena, hm_buf_view(&except));
    pause->message = hm_arena_copy(arena, hm_buf_view(&message));
}

void hm_pause_fit_feature(struct hm_pause *pause, uint32_t feature, struct hm_arena *arena)
{
    if (feature < HM_FEATURE_3_1) {
        HM_LOCAL(hm_buf, message);
        hm_typed_text_omit_direction_marks(pause->message, &message);
        pause->message = hm_arena_copy(arena, hm_buf_view(&message));
    }
}

bool hm_pause_is_valid(const struct hm_pause *pause, struct hm_buf *why)
{
    if (pause->message.size > HM_PAUSE_MESSAGE_BYTES_MAX) {
        hm_buf_printf(why, "the message has %zu bytes: shorten it to %zu bytes",
                      pause->message.size, HM_PAUSE_MESSAGE_BYTES_MAX);
        return false;
    }
    if (!is_message_valid(pause->message)) {
        hm_buf_append_text(why, "invalid message: use one line of UTF-8 without control "
                                "characters or direction overrides");
        return false;
    }
    if (pause->except.size > HM_PAUSE_EXCEPT_BYTES_MAX) {
        hm_buf_printf(why, "the exempt networks have more than %zu bytes: list fewer networks",
                      HM_PAUSE_EXCEPT_BYTES_MAX);
        return false;
    }
    if (pause->except.size && !are_networks_valid(pause->except)) {
        hm_buf_append_text(why, "invalid exempt networks: list addresses, networks without host "
                                "bits or `private`, separated by commas, as in "
                                "203.0.113.7,10.1.0.0/16. The list cannot exempt every client");
        return false;
    }
    return true;
}

void hm_pause_write(const struct hm_pause *pause, struct hm_buf *out)
{
    const struct hm_bytes except =
        pause->except.size ? pause->except : hm_bytes_of_text(NO_EXCEPTION);
    hm_buf_printf(out, "%" PRIu64 " %.*s ", pause->end_ms, HM_TEXT(except));
    hm_buf_append(out, pause->message.data, pause->message.size);
}

/* Consumes a field and the one space after it. Returns an empty field if there is no space. */
static struct hm_bytes take_field(struct hm_bytes *rest)
{
    const uint8_t *space = rest->size ? memchr(rest->data, ' ', rest->size) : nullptr;
    if (!space) {
        return (struct hm_bytes){};
    }
    const struct hm_bytes field = {rest->data, (size_t)(space - rest->data)};
    *rest = (struct hm_bytes){space + 1, rest->size - field.size - 1};
    return field;
}

bool hm_pause_parse(struct hm_bytes value, struct hm_pause *out)
{
    const struct hm_bytes end = take_field(&value);
    const struct hm_bytes except = take_field(&value);
    if (end.size == 0 || end.size > END_DIGITS_MAX || except.size == 0) {
        return false;
    }
    uint64_t end_ms = 0;
    HM_EACH(end.data, end.size, digit) {
        if (*digit < '0' || *digit > '9') {
            return false;
        }
        end_ms = end_ms * 10 + (uint64_t)(*digit - '0');
    }
    *out = (struct hm_pause){
        end_ms, {except.data, hm_text_is(except, NO_EXCEPTION) ? 0 : except.size}, value};
    return true;
}

struct hm_pause hm_pause_read(struct hm_bytes value)
{
    HM_LOCAL(hm_buf, why);
    struct hm_pause pause;
    bool is_valid = hm_pause_parse(value, &pause) && hm_pause_is_valid(&pause, &why);
    return is_valid ? pause : (struct hm_pause){};
}

void hm_pause_describe(const struct hm_pause *pause, struct hm_buf *out)
{
    hm_buf_printf(out, "is paused, with a planned end at %s", HM_TIME_TEXT(pause->end_ms));
    if (pause->except.size) {
        hm_buf_printf(out, ", except for %.*s", HM_TEXT(pause->except));
    }
}

uint64_t hm_pause_retry_seconds(const struct hm_pause *pause, uint64_t now_ms)
{
    return now_ms < pause->end_ms ? (pause->end_ms - now_ms + 999) / 1000 : OVERDUE_RETRY_SECONDS;
}
