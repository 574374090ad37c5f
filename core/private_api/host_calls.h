/* Functions of the node that only the host role calls. They exchange messages of the core, so they
 * are not part of the plugin API. At most one module of a node may use them. */
#pragma once

#include "core/private_api/boot_calls.h"

#include <hivemind/module.h>

/* Publishes this node's host config, an encoded host_config message: pushes it to the consumers
 * and appends it to the log. Returns the config's version, which increases only if the config
 * changed, or 0 if `config` is not a valid host_config. */
uint64_t hm_module_publish(struct hm_module_ctx *ctx, struct hm_bytes config);

struct hm_name_list;
/* Finds this machine's name list (core/service/name_list.h), as the log has last reported it.
 * Returns false if no list is known. The list is valid until the hook returns. hm_module_publish
 * omits the services that the list forbids, and restores them when the list permits them. */
bool hm_module_name_list(const struct hm_module_ctx *ctx, struct hm_name_list *out);

/* A published change of the host config. */
struct hm_host_change {
    uint64_t version;       /* the result of hm_module_publish */
    struct hm_name service; /* `announce` reports the rejections of this service; empty: of all */
    struct hm_addr addr;    /* address to show to the user; may be none */
    uint32_t timeout_ms;    /* remaining time for the report */
    uint32_t waited_ms;     /* time that the request has already waited for health checks */
    bool is_unready;        /* an instance is drained or unhealthy: HM_NOT_READY replaces HM_OK */
    const char *warning;    /* appended to the reason of the report; NULL: none */
};

/* Replies to a request with a change_report once the change is committed and served by all
 * consumers, or the timeout expires. The reply also waits until all earlier hm_module_save_file
 * files are durable, or reports the disk failure. Copies `change`. */
void hm_module_report_change(struct hm_module_ctx *ctx, uint64_t token,
                             const struct hm_host_change *change);
/* Replies to a request with an encoded core message, and fills in the message's `call` field. */
void hm_module_reply_message(struct hm_module_ctx *ctx, uint64_t token, struct hm_bytes message);

/* Called when the latest published config was committed, but some of its virtual hosts were
 * rejected. `refusals` is for hm_service_refusals_decode, and empty if nothing is rejected any
 * more. A service that already held such a virtual host retains it only while this node remains a
 * member; after that, the service must claim the virtual host again. */
typedef void hm_rejection_handler(struct hm_module_ctx *ctx, struct hm_bytes refusals);
/* Sets the handler for rejected virtual hosts. Call it from the `init` hook. */
void hm_module_watch_rejections(struct hm_module_ctx *ctx, hm_rejection_handler *handler);
