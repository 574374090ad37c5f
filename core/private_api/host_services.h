/* Lets a bundled module read the services of the host role on the same node. Unlike the catalog,
 * the list includes the services that are not committed or published yet. */
#pragma once

#include "core/wire/message.h"

#include <hivemind/module.h>

/* Returns the service at `index`, or NULL after the last service. */
typedef const struct hm_service *hm_service_reader(struct hm_module_ctx *ctx, size_t index);
/* Sets the reader. Only the host role calls this function, from its `init` hook. */
void hm_module_provide_services(struct hm_module_ctx *ctx, hm_service_reader *reader);

/* Executes the commands that modules have queued for this node, and then calls `visit` for each
 * service. The caller's next command therefore applies to exactly these services. Hooks may run
 * meanwhile, so call this only from a function of hm_module_post. The services stay valid until
 * that function returns. A node without the host role has no services. */
void hm_module_visit_host_services(struct hm_module_ctx *ctx,
                                   void (*visit)(void *context, const struct hm_service *service),
                                   void *context);
