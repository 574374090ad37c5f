/* JSON helpers for the store role and its clients. All results are allocated in `arena`. */
#pragma once

#include "modules/roles/store/messages.h"

#include <hivemind/json.h>

#include <sodium.h>
#include <string.h>

/* Serializes any value as compact JSON. */
static inline struct hm_bytes hm_store_json_text(const json_t *value, struct hm_arena *arena)
{
    HM_LOCAL(hm_buf, text);
    hm_json_append(value, JSON_COMPACT, &text);
    return hm_arena_copy(arena, hm_buf_view(&text));
}

/* Decodes file content of the form {"base64": ".."}. Returns false for any other value. */
static inline bool hm_store_json_file(const json_t *value, struct hm_arena *arena,
                                      struct hm_bytes *out)
{
    const char *text = json_string_value(json_object_get(value, "base64"));
    size_t size = text ? strlen(text) : 0;
    uint8_t *bytes = hm_arena_alloc(arena, size + 1, 1);
    *out = (struct hm_bytes){.data = bytes};
    return text && sodium_base642bin(bytes, size, text, size, NULL, &out->size, NULL,
                                     sodium_base64_VARIANT_ORIGINAL) == 0;
}

/* Parses a change: {"put": KEY, "row": {..}}, the same with `patch` or `append`, or `delete`
 * without a row. Returns false if the change is invalid. */
static inline bool hm_store_json_change(const json_t *json, struct hm_arena *arena,
                                        struct hm_store_change *out)
{
    static const char *const names[] = {"", "put", "patch", "delete", "append"};
    const json_t *row = json_object_get(json, "row");
    for (int what = HM_STORE_PUT; what <= HM_STORE_APPEND; what++) {
        const char *key = json_string_value(json_object_get(json, names[what]));
        if (key) {
            *out = (struct hm_store_change){.what = (uint8_t)what,
                                            .key = hm_arena_copy(arena, hm_bytes_of_text(key))};
            out->row = row ? hm_store_json_text(row, arena) : out->row;
            return json_object_size(json) == (row ? 2 : 1) && (what == HM_STORE_DELETE) == !row;
        }
    }
    return false;
}
