/* Waits until the started services respond. */
#pragma once

#include "modules/lib/installer/plan.h"

/* True if a node answers on the daemon's control socket. */
bool hm_setup_node_runs(const struct hm_setup_plan *plan);
/* Waits up to 30 s for the process `pid` to exit. Returns false on timeout. */
bool hm_setup_await_end(int pid);
/* Waits until the node is healthy. Returns false on timeout, with the node's summary in `why`. */
bool hm_setup_await_node(const struct hm_setup_plan *plan, uint32_t timeout_ms, struct hm_buf *why);
/* Sends a members_query to this machine's daemon or, without a daemon, to its nginx node. */
bool hm_setup_query_members(const struct hm_setup_plan *plan, const struct hm_message *query,
                            hm_ms timeout, struct hm_arena *arena, struct hm_message *reply);
/* Waits until this DNS server answers for the plan's zones. It may be the node's own, or one that
 * forwards them. */
bool hm_setup_await_dns(const struct hm_setup_plan *plan, const struct hm_addr *server,
                        uint32_t timeout_ms);
/* Returns true if this DNS server has records at the zone apex that the node lacks, such as MX.
 * The domain then exists elsewhere, and forwarding it to the node would hide those records. */
bool hm_setup_hides_records(const struct hm_setup_plan *plan, const struct hm_addr *server,
                            const char *zone);
/* Queries the nginx node's status, and writes its summary to `why` unless that is NULL.
 * HM_UNREACHABLE: the node is not running. HM_DENIED, HM_NAME_TAKEN: see hm_setup_read_refusal.
 * HM_NOT_FOUND: it is still joining. HM_REMOVED: it has left, or is stopping. */
enum hm_status hm_setup_query_nginx(const struct hm_setup_plan *plan, struct hm_buf *why);
/* Like hm_setup_query_nginx, for the nginx node on this machine, whatever its name. */
enum hm_status hm_setup_query_any_nginx(struct hm_buf *why);
/* Returns true only if the nginx node on this machine reports that a control node has refused it as
 * a clone. A node that does not respond reports no such proof. */
bool hm_setup_is_nginx_clone(void);
/* Waits until nginx has the complete routing table. `any`: until it answers at all. */
bool hm_setup_await_nginx(const struct hm_setup_plan *plan, bool any, uint32_t timeout_ms);

/* Interprets a status field as a join result. Returns HM_NAME_TAKEN if another machine has the
 * node's name or identity, HM_DENIED if its key is not authorized or it trusts no control node,
 * and otherwise HM_OK. */
enum hm_status hm_setup_read_refusal(const struct hm_pair *field);
