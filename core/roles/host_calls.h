/* Functions of the node that only the host role calls. They exchange messages of the core, so they
 * are not part of the plugin API. At most one module of a node may use them. */
#pragma once

#include <hivemind/module.h>

/* Publishes this node's host config, an encoded host_config message: pushes it to the consumers
 * and appends it to the log. Returns the config's version, which increases only if the config
 * changed, or 0 if `config` is not a valid host_config. */
uint64_t hm_module_publish(struct hm_module_ctx *ctx, struct hm_bytes config);
/* Replies to a request with a change_report once `version` is committed and served by all
 * consumers, or the timeout expires. The report includes `addr` and, for `announce`, the
 * rejections for `service` (an empty name: for all services). The reply also waits until all
 * earlier hm_module_save_file files are durable, or reports the disk failure. */
void hm_module_report_change(struct hm_module_ctx *ctx, uint64_t token, uint64_t version,
                             const struct hm_name *service, const struct hm_addr *addr,
                             uint32_t timeout_ms);
/* Replies to a request with an encoded core message, and fills in the message's `call` field. */
void hm_module_reply_message(struct hm_module_ctx *ctx, uint64_t token, struct hm_bytes message);

/* Called when the latest published config was committed, but some of its virtual hosts were
 * rejected. `refusals` is the message of that name, or empty if nothing is rejected any more. A
 * service that already held such a virtual host retains it only while this node remains a member;
 * after that, the service must claim the virtual host again. */
typedef void hm_rejection_handler(struct hm_module_ctx *ctx, struct hm_bytes refusals);
/* Sets the handler for rejected virtual hosts. Call it from the `init` hook. */
void hm_module_watch_rejections(struct hm_module_ctx *ctx, hm_rejection_handler *handler);

/* Return the boot number, which increases with every start of the node, and the previous boot
 * number (from any release; 0 on the first start). */
uint64_t hm_module_boot(const struct hm_module_ctx *ctx);
uint64_t hm_module_previous_boot(const struct hm_module_ctx *ctx);
