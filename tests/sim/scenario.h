/* Named scenarios with complete nodes. The scenarios for a single log are in scenario.c. */
#pragma once

#include "tests/sim/run.h"

bool scenario_wiped_bootstrap_node(uint64_t seed, bool loud, struct sim_totals *totals,
                                   char why[256]);
bool scenario_cluster_not_persisted(uint64_t seed, bool loud, struct sim_totals *totals,
                                    char why[256]);
bool scenario_boot_not_persisted(uint64_t seed, bool loud, struct sim_totals *totals,
                                 char why[256]);
bool scenario_failure_after_restart(uint64_t seed, bool loud, struct sim_totals *totals,
                                    char why[256]);
bool scenario_control_revoked(uint64_t seed, bool loud, struct sim_totals *totals, char why[256]);
bool scenario_first_keepalive_replayed(uint64_t seed, bool loud, struct sim_totals *totals,
                                       char why[256]);
bool scenario_two_releases(uint64_t seed, bool loud, struct sim_totals *totals, char why[256]);
bool scenario_votes_redirected(uint64_t seed, bool loud, struct sim_totals *totals, char why[256]);
bool scenario_lease_holder_fails(uint64_t seed, bool loud, struct sim_totals *totals,
                                 char why[256]);
bool scenario_recovery(uint64_t seed, bool loud, struct sim_totals *totals, char why[256]);
bool scenario_restore(uint64_t seed, bool loud, struct sim_totals *totals, char why[256]);
bool scenario_node_rollback(uint64_t seed, bool loud, struct sim_totals *totals, char why[256]);
bool scenario_replaced(uint64_t seed, bool loud, struct sim_totals *totals, char why[256]);
bool scenario_role_returns(uint64_t seed, bool loud, struct sim_totals *totals, char why[256]);
bool scenario_role_ends_offline(uint64_t seed, bool loud, struct sim_totals *totals, char why[256]);
