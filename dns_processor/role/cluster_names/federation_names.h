/* GIPs (docs/explanation/federation.md). The dc role commits their addresses, which requires a
 * quorum. So that failover also works without a quorum, the DNS server checks local health
 * itself. */
#pragma once

#include "dns_processor/answers/rebuild_queue.h"
#include "dns_processor/answers/view.h"
#include <hivemind/module.h>

/* Implements the `own` callback for live answers. Behaves like hm_dns_cluster_view, but returns
 * another data center's addresses while a GIP's service has no healthy local instance. */
bool hm_dns_federation_own(void *context, const char *zone, const char *name,
                           struct hm_arena *arena, struct hm_dns_own *out);
/* Queues the GIPs that refer to this service. */
void hm_dns_federation_follow(struct hm_dns_rebuild_queue *queue, const struct hm_records *records,
                              const struct hm_name *service);
