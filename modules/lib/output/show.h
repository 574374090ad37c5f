/* Formats answers and events as text and as JSON, for the command line and the HTTP API. */
#pragma once

#include "core/plugin_host/output/json.h"
#include "core/plugin_host/output/text_table.h"
#include "modules/lib/output/event_hosts.h"
#include "modules/lib/output/json_printer.h"

#include <hivemind/conf.h>

struct hm_losses;

/* The wire value of a configured weight of 1. */
#define HM_SHOW_WEIGHT_UNIT 100u

/* Converts a reply to the JSON of `hivemind .. --format json` and the HTTP API. The caller owns
 * the result. Returns NULL if the message kind has no JSON form. Thread-safe. */
json_t *hm_show_json(const struct hm_message *reply);
/* Prints the JSON of hm_show_json, which takes less time and memory for a long list. Prints nothing
 * if the message kind has no JSON form. Thread-safe. */
void hm_show_print_json(const struct hm_message *reply, struct hm_json_printer *printer);
/* Prints one page of instances as items of the array that the caller has opened. Thread-safe. */
void hm_show_print_instances(const struct hm_instances_reply *page,
                             struct hm_json_printer *printer);
/* Appends the losses of a service to a JSON array, as objects with `service`, `site` and `cause`.
 */
void hm_show_losses(const struct hm_name *service, const struct hm_losses *losses, json_t *array);
/* The JSON Schema (draft 2020-12) of settings, without the keys of modules that are not loaded. The
 * caller owns it. */
json_t *hm_show_settings_schema(const struct hm_conf_schema *schema, const char *title);
/* Returns the JSON Schema of hm_show_json for this kind, or NULL. The caller owns the result. */
json_t *hm_show_schema(enum hm_message_kind kind);
/* Adds an answer to a table. The table stays empty if there is no table for such messages. Further
 * pages of an answer are added to the same table. */
void hm_show_table(const struct hm_message *reply, struct hm_text_table *table);

/* The JSON object of an event. `hosts` must have learned the event. The caller owns the object.
 * Thread-safe as long as `hosts` does not change. */
json_t *hm_show_event(const struct hm_event_hosts *hosts, const struct hm_event *event,
                      const struct hm_message *body);
/* Appends a sentence about the event, without its kind, on one line of plain text, with the names
 * of hosts. */
void hm_show_event_text(const struct hm_event_hosts *hosts, const struct hm_message *body,
                        struct hm_buf *out);
