/* Runs the modules of a node, and delivers events, requests and responses to them. */
#pragma once

#include "core/node/runtime/node_struct.h"

#include <stdarg.h>

/* Calls the hook `function` of every module that defines it. */
#define HM_MODULES_NOTIFY(node, function, ...)                    \
    for (size_t i_ = 0; i_ < (node)->config.module_count; i_++) { \
        struct hm_module_ctx *ctx_ = &(node)->modules[i_];        \
        if (ctx_->module->function) {                             \
            ctx_->module->function(ctx_, ##__VA_ARGS__);          \
        }                                                         \
    }

#define HM_STATUS_FIELD_MORE "more" /* key of the status field that counts the omitted fields */

/* Validates the configuration of each module and initializes it. On failure, appends a message
 * to `error`; hm_modules_close() must still be called. */
HM_MUST_USE enum hm_status hm_modules_open(struct hm_node *node, struct hm_buf *error);
/* Calls the `start` hook of each module. On failure, appends a message to `error`. */
HM_MUST_USE enum hm_status hm_modules_start(struct hm_node *node, struct hm_buf *error);
void hm_modules_close(struct hm_node *node);
/* The catalog's change callback: notifies every module of a change. */
void hm_modules_catalog_changed(void *context, const struct hm_change_note *note);
/* Delivers an event of feed `members` to every module. */
void hm_modules_run_event(struct hm_node *node, const struct hm_event *event,
                          const struct hm_message *body);
/* Passes a request through the middlewares. Returns HM_OK if the request may proceed to its
 * handler. */
enum hm_status hm_modules_run_chain(struct hm_node *node, const struct hm_request *request);
/* Offers a request to the modules. Returns HM_NOT_FOUND if no module handles the request. */
enum hm_status hm_modules_offer_request(struct hm_node *node, const struct hm_request *request);
/* Hook of HM_CALL_HOST: handles the log's response to the submit of this host's config. */
void hm_modules_config_submitted(struct hm_node *node, const struct hm_call *call,
                                 const struct hm_submitted *answer);
/* Hooks of HM_CALL_WRITE: handle the outcome of a module's write. */
void hm_modules_written(struct hm_node *node, const struct hm_call *call,
                        const struct hm_submitted *answer);
void hm_modules_write_denied(struct hm_node *node, struct hm_call *call,
                             const struct hm_message *message);
void hm_modules_write_expired(struct hm_node *node, const struct hm_call *call);
/* Adds a field to the status response that is being built. */
void hm_modules_add_status_field(struct hm_node *node, const char *key, const char *format,
                                 va_list arguments);

/* Return the fields of the status response that is being built, which are valid until a field is
 * added or the fields are cleared, and the number of fields. */
struct hm_pair *hm_modules_status_fields(const struct hm_node *node);
size_t hm_modules_status_field_count(const struct hm_node *node);
/* Returns the number of fields that were omitted because the response was full. */
size_t hm_modules_omitted_field_count(const struct hm_node *node);
/* Frees the fields, and starts an empty status response. */
void hm_modules_clear_status_fields(struct hm_node *node);
