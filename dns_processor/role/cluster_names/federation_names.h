/* Global names (docs/explanation/federation.md). Role dc commits their addresses, which needs a
 * quorum. Without one, a DNS server itself detects that no local instance is healthy. */
#pragma once

#include "dns_processor/answers/compose_queue.h"
#include "dns_processor/answers/view.h"
#include <hivemind/module.h>

/* The function `own` of the view that queries are answered from: as hm_dns_cluster_view has it, but
 * while no instance of the name's service is healthy here, with what another place offers. */
bool hm_dns_federation_own(void *context, const char *zone, const char *name,
                           struct hm_arena *arena, struct hm_dns_own *out);
/* Adds the names of a federation that lead to this service to the queue. */
void hm_dns_federation_follow(struct hm_dns_compose_queue *queue, const struct hm_records *records,
                              const struct hm_name *service);
