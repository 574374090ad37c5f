/* Converts values of messages to JSON. */
#pragma once

#include <hivemind/json.h>

/* Text that is not UTF-8 gives "". */
json_t *hm_json_text(struct hm_bytes text);
json_t *hm_json_name(const struct hm_name *name);
json_t *hm_json_id(const struct hm_id *id);
/* null for an empty address. */
json_t *hm_json_addr(const struct hm_addr *addr);
json_t *hm_json_number(uint64_t number);
/* Stores arbitrary bytes under the key `data`, or under `base64` if they are not valid UTF-8. */
void hm_json_set_data(json_t *object, struct hm_bytes data);
