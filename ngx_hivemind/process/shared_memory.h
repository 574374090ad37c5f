/* The memory that nginx's master shares with the node and the workers. */
#pragma once

#include "ngx_hivemind/routing/endpoint_counts.h"
#include "ngx_hivemind/routing/table/table.h"

#include <ngx_config.h>
#include <ngx_core.h>

/* The routing table of this nginx. The master creates it once, and it outlives every cycle. Closed
 * if there was no memory for it. */
extern struct hm_table ngx_hivemind_table;
/* The table of site certificates and keys, with the same lifetime. */
extern struct hm_table ngx_hivemind_certificates;

/* Request counts of all workers, created likewise; NULL if there was no memory. */
extern struct hm_endpoint_counts *ngx_hivemind_counts;

/* Creates ngx_hivemind_counts, once per master process. A failure is logged. */
void ngx_hivemind_make_counts(ngx_cycle_t *cycle);
