/* Publishes a host's services from a test role. */
#pragma once

#include "core/private_api/host_calls.h"
#include "core/wire/message.h"

#include <hivemind/module.h>

/* Encodes a config, and passes it to hm_module_publish. */
static inline struct hm_version hm_module_publish_config(struct hm_module_ctx *ctx,
                                                         const struct hm_host_config *config)
{
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes,
                      &(struct hm_message){.kind = HM_MSG_host_config, .host_config = *config});
    uint64_t seq = hm_module_publish(ctx, hm_buf_view(&bytes));
    return (struct hm_version){hm_module_boot(ctx), seq};
}
