/* Access to strings in JSON responses. */
#pragma once

#include <jansson.h>

/* Returns the string at `key`, or "" if it is missing or not a string. */
static inline const char *hm_json_text_at(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text ? text : "";
}
