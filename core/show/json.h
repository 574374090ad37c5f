/* Converts values of messages to JSON. */
#pragma once

#include <hivemind/types.h>

#include <jansson.h>

/* Text that is not UTF-8 gives "". */
json_t *hm_json_text(struct hm_bytes text);
json_t *hm_json_name(const struct hm_name *name);
json_t *hm_json_id(const struct hm_id *id);
/* null for an empty address. */
json_t *hm_json_addr(const struct hm_addr *addr);
json_t *hm_json_number(uint64_t number);
json_t *hm_json_base64(struct hm_bytes bytes);
/* Sets any bytes: as `data`, or as `base64` if they are not UTF-8. */
void hm_json_set_data(json_t *object, struct hm_bytes data);
/* Appends the text of any value, in which numbers have as few digits as read back alike; `flags`
 * are those of jansson. */
void hm_json_append(const json_t *json, size_t flags, struct hm_buf *out);
/* The same for a terminal: control characters, and those that reorder a line, are escaped. */
void hm_json_append_shown(const json_t *json, size_t flags, struct hm_buf *out);
