/* Waits until the services that were started answer. */
#pragma once

#include "core/cli/setup/choose_settings.h"

/* True if a node answers on the daemon's control socket. */
bool hm_setup_node_runs(const struct hm_setup_plan *plan);
/* Waits until this process has ended, for half a minute at most. */
void hm_setup_await_end(int pid);
/* Waits until the node is healthy. False: not in time, and `why` has its verdict. */
bool hm_setup_await_node(const struct hm_setup_plan *plan, uint32_t timeout_ms, struct hm_buf *why);
/* Waits until this DNS server answers for the plan's zones. It may be the node's own, or one that
 * forwards them. */
bool hm_setup_await_dns(const struct hm_setup_plan *plan, const struct hm_addr *server,
                        uint32_t timeout_ms);
/* Has this DNS server records of the zone's own name that the node's lacks, such as those for mail?
 * Then another one has the domain, and who forwards it here loses them. */
bool hm_setup_hides_records(const struct hm_setup_plan *plan, const struct hm_addr *server,
                            const char *zone);
/* Asks nginx's node for its verdict, which `why` gets unless it is NULL. HM_UNREACHABLE: it does
 * not run. HM_DENIED, HM_NAME_TAKEN: see hm_setup_read_refusal. HM_NOT_FOUND: nobody lets it in.
 * HM_REMOVED: it has left, or stops. */
enum hm_status hm_setup_ask_nginx(const struct hm_setup_plan *plan, struct hm_buf *why);
/* The same of the nginx that runs on this machine, under whatever name. */
enum hm_status hm_setup_ask_any_nginx(struct hm_buf *why);
/* Waits until nginx has the complete routing table. `any`: until it answers at all. */
bool hm_setup_await_nginx(const struct hm_setup_plan *plan, bool any, uint32_t timeout_ms);

/* What this fact of a node's status says of its join. HM_NAME_TAKEN: another machine has its name
 * or its identity. HM_DENIED: its key is not let in, or it believes no control node. Else HM_OK. */
enum hm_status hm_setup_read_refusal(const struct hm_pair *fact);
