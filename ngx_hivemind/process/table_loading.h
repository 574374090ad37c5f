/* Loads the table that the previous nginx saved, so that routing works immediately at startup. */
#pragma once

#include "ngx_hivemind/process/configuration.h"
#include "ngx_hivemind/routing/table_file_format.h"

#include <ngx_config.h>
#include <ngx_core.h>

#pragma GCC visibility push(hidden)

/* The saved services that the master process has not loaded (routing/expired_routes.h). The first
 * reload after the node has synchronized empties the set. */
extern struct hm_route_keys ngx_hivemind_withheld_services;

/* Creates both tables, once per master process, and loads the files saved by the previous nginx
 * (after a restart or binary upgrade). A reload keeps the tables, so changing "state" loses no
 * routes. */
void ngx_hivemind_make_tables(ngx_cycle_t *cycle, const struct ngx_hivemind_conf *conf);
/* In a new worker: blocks until the table is current, because the saved table lacks the rules that
 * changed while nginx was stopped. Clients wait in the listen queue. Returns immediately once nginx
 * has run for a second, and after a binary upgrade. */
void ngx_hivemind_wait_for_first_sync();
/* Calls hm_table_file_read as the owner of the state directory, because root in a container may
 * lack the capability to bypass file permissions. */
HM_MUST_USE enum hm_status ngx_hivemind_read_table(const struct ngx_hivemind_conf *conf,
                                                   struct hm_table_file *file,
                                                   struct hm_writer *writer);

#pragma GCC visibility pop
