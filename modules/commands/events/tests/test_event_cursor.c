/* Tests which events `hivemind events` treats as new, and which gaps it reports. */
#include "modules/commands/events/event_cursor.h"
#include "tests/unit/test.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static char warning[256];

/* Replaces the function of the command line. */
void hm_print_error(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(warning, sizeof warning, format, arguments);
    va_end(arguments);
}

TEST(test_cursor_skips_duplicates_and_warns_of_gaps)
{
    static const struct {
        struct hm_event event;
        bool is_new;
        const char *warning;
    } cases[] = {
        {{.index = 9, .epoch = 1, .time_ms = 50}, false, NULL},
        {{.index = 10, .epoch = 2, .time_ms = 100}, false, NULL},
        {{.index = 11, .epoch = 2, .time_ms = 100}, true, NULL},
        {{.index = 14, .epoch = 2, .time_ms = 200}, true, "from log index 11 to 13"},
        {{.index = 5, .epoch = 2, .time_ms = 200}, true, "restored or replaced"},
        {{.index = 5, .epoch = 3, .time_ms = 50}, true, "restored or replaced"},
    };
    HM_EACH(cases, HM_COUNT(cases), row) {
        struct hm_event_cursor cursor = {.index = 10, .epoch = 2, .time_ms = 100};
        warning[0] = '\0';
        assert_int_equal(hm_event_cursor_advance(&cursor, &row->event), row->is_new);
        assert_int_equal(cursor.index, row->is_new ? row->event.index : 10);
        assert_true(row->warning ? strstr(warning, row->warning) != NULL : warning[0] == '\0');
    }
}
