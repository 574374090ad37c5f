/* The requests of the `hivemind store` commands. A function that returns an int returns an exit
 * code, and has printed the error unless that code is 0. */
#pragma once

#include "modules/roles/store/messages.h"

#include <hivemind/json.h>

constexpr uint32_t HM_STORE_WAIT_MS = 6000; /* the role's processing time for a request */

/* Sends a request to the store role. `message` may be null. After an error, `reply->status` is its
 * cause. */
int hm_store_request(struct hm_cli *cli, uint32_t number, const struct hm_store_message *message,
                     uint32_t wait_ms, struct hm_cli_reply *reply);
/* Like hm_store_request, but parses the response into `*json`, which the caller owns. If
 * `prints_result` is set, the response also becomes the command's JSON output. */
int hm_store_request_json(struct hm_cli *cli, uint32_t number,
                          const struct hm_store_message *message, uint32_t wait_ms,
                          bool prints_result, json_t **json);
/* Like hm_store_request_json, but a refusal is no error: the function returns 0, prints nothing,
 * and sets `*json` to null. `json` may be null. */
int hm_store_try_request(struct hm_cli *cli, uint32_t number,
                         const struct hm_store_message *message, uint32_t wait_ms,
                         struct hm_cli_reply *reply, json_t **json);
/* Returns the reason of a refusal, or else the text of its status. */
const char *hm_store_refusal_text(const struct hm_cli_reply *reply);

/* Adds a value to the command's JSON output. */
void hm_store_print_json(struct hm_cli *cli, const json_t *json);
/* Returns the dataset name from the first argument. The node rejects invalid names. */
struct hm_name hm_store_dataset_argument(const struct hm_cli *cli);
