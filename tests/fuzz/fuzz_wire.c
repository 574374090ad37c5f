/* Fuzzes the message decoder. An accepted message must re-encode to the same bytes, and its text
 * and JSON output must contain no unescaped special characters. */
#include "core/base/assert.h"
#include "core/base/utf8.h"
#include "modules/lib/output/show.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_table(const struct hm_message *message)
{
    struct hm_text_table table = {0};
    struct hm_buf text = {0};
    hm_show_table(message, &table);
    hm_text_table_format(&table, &text);
    for (size_t at = 0; at < text.size;) { /* for each line */
        const uint8_t *end = memchr(text.data + at, '\n', text.size - at);
        HM_ASSERT(end);
        size_t line = (size_t)(end - text.data) - at;
        HM_ASSERT(hm_utf8_is_plain((struct hm_bytes){text.data + at, line}));
        at += line + 1;
    }
    hm_buf_fini(&text);
    hm_text_table_fini(&table);
}

static void show(struct hm_event_hosts *hosts, struct hm_message *message, struct hm_arena *arena)
{
    struct hm_event event = {.index = 1};
    hm_message_make_plain(message, arena);
    HM_ASSERT(hm_message_is_plain(message));
    check_table(message);
    json_decref(hm_show_json(message));
    hm_event_hosts_learn(hosts, message);
    json_t *json = hm_show_event(hosts, &event, message);
    HM_ASSERT(json_object_size(json) >= 8); /* invalid UTF-8 would drop a field */
    json_decref(json);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hm_arena arena = {0};
    struct hm_buf again = {0};
    struct hm_buf line = {0};
    struct hm_event_hosts hosts = {0};
    struct hm_reader in = hm_reader_of((struct hm_bytes){data, size});
    while (hm_reader_left(&in) > 0) {
        struct hm_message message;
        const uint8_t *start = in.at;
        if (hm_message_decode(&in, &arena, &message) != HM_OK) {
            break;
        }
        hm_buf_clear(&again);
        hm_message_encode(&again, &message);
        HM_ASSERT(again.size == (size_t)(in.at - start));
        HM_ASSERT(memcmp(again.data, start, again.size) == 0);
        hm_message_print(&line, &message);
        show(&hosts, &message, &arena);
    }
    hm_event_hosts_fini(&hosts);
    hm_buf_fini(&line);
    hm_buf_fini(&again);
    hm_arena_fini(&arena);
    return 0;
}
