sim_sources = files('byzantine.c', 'byzantine_check.c', 'byzantine_forge.c', 'byzantine_names.c',
  'mass_failures.c', 'log_backups.c', 'log_check.c', 'log_clients.c', 'cluster.c',
  'cluster_check.c', 'crowd.c', 'crowd_net.c', 'mass_recovery.c', 'disk.c', 'faults.c', 'replicated_log.c', 'kinds.c', 'lite_hosts.c', 'lite_hosts_check.c', 'main.c',
  'members.c', 'net.c', 'operator.c', 'backup_restore.c', 'scale.c', 'scale_check.c', 'scale_events.c',
  'scenario.c', 'scenario_cluster.c', 'scenario_returns.c', 'signature_cache.c', 'suites.c', 'bugs.c', 'world.c', 'log_client.c', '../../core/lite/lease.c')
sim_deps = [wire_random]
sim_planted_sources = [gossip_sources, push_sources, log_sources, state_sources, node_sources, files('../../core/service/name_list.c')]
suite_list = []
module_seeds = {}
module_runs = []
module_bugs = []
foreach name, simulation : simulations
  suite_list += 'SUITE(' + name + ')'
  sim_sources += simulation['sources']
  sim_deps += simulation['dependencies']
  sim_planted_sources += simulation['planted_sources']
  module_seeds += simulation['seeds']
  module_runs += simulation['runs']
  module_bugs += simulation['planted_bugs']
endforeach
configure_file(output: 'suite_list.h', configuration: {'SIM_SUITE_LIST': ' '.join(suite_list)})
sim_link = '-Wl,--wrap=crypto_sign_verify_detached' # see signature_cache.c
sim = executable('sim', sim_sources, link_args: sim_link, dependencies: [node, sim_deps])
# The number of seeds: a few with sanitizers, more without sanitizers, and the most in the full tier.
foreach kind, seeds : {'log': ['200', '2000', '20000'], 'members': ['30', '500', '100000'],
    'cluster': ['6', '25', '500'], 'churn': ['1', '6', '300'],
    'lost': ['2', '15', '300'], 'lite': ['3', '20', '400'],
    'brake': ['3', '20', '400'], 'crowd': ['1', '6', '100'], 'bootstrap': ['6', '40', '2000'],
    'byzantine': ['5', '70', '2000'], 'restricted': ['2', '20', '1000'],
    'closed': ['30', '800', '10000']} + module_seeds
  test('sim_' + kind, sim, args: [kind, '--seeds', seeds[0], '--jobs', '2'], suite: 'sim', timeout: 240)
  test('sim_' + kind + '_many', sim, args: [kind, '--seeds', seeds[1], '--jobs', '2'],
    suite: 'plain_simulations', timeout: 480)
  test('sim_' + kind + '_long', sim, args: [kind, '--seeds', seeds[2], '--jobs', '2'],
    suite: 'long_simulations', timeout: 3600)
  test('sim_replay_' + kind, files('replay.sh'), args: [sim, kind], suite: 'plain_simulations')
endforeach
foreach name : ['figure_8', 'unpersisted', 'longer_log', 'full_disk', 'rollback', 'relayed', 'wiped_bootstrap_node',
    'boot_not_persisted', 'node_rollback', 'replaced', 'role_returns', 'role_ends_offline', 'control_revoked',
    'cluster_not_persisted', 'two_releases', 'recovery', 'restore', 'lease_holder_fails', 'failure_after_restart',
    'first_keepalive_replayed', 'votes_redirected']
  test('sim_' + name, sim, args: ['--scenario', name], suite: 'sim')
endforeach
# The attacker tries to rename itself to NAME-nginx before `revoke NAME`.
test('sim_renamed_before_revocation', sim, args: ['byzantine', '357'], suite: 'sim')
foreach row : module_runs
  test('sim_' + row[0], sim, args: row[1], suite: row[2])
endforeach

# The simulated part of `bench fleet`. For the wrapped functions, see fleet_views.c.
fleet = executable('fleet', 'fleet_cluster.c', 'fleet_costs.c', 'fleet_main.c', 'fleet_nginx.c', 'fleet_scenarios.c',
  'fleet_views.c', objects: sim.extract_objects('crowd.c', 'crowd_net.c', 'disk.c', 'signature_cache.c', 'world.c'),
  link_args: [sim_link, '-Wl,--wrap=hm_dns_map_put,--wrap=hm_dns_map_remove', '-lm'],
  dependencies: [dns, modules, ngx_table, io, output])
quick_tests += fleet
test('sim_fleet', fleet, args: ['--deterministic', '--hosts', '40', '--dns', '1', '--nginx', '1', '--rate', '5'], suite: 'sim',
  timeout: 240)
test('sim_fleet_figures', files('fleet_test.py'), args: [fleet], suite: 'plain_simulations', timeout: 240)

# Membership only, in large clusters.
scale_sources = files('scale.c', 'scale_check.c', 'scale_main.c', 'scale_events.c')
scale = executable('scale', scale_sources, dependencies: [state])
quick_tests += [sim, scale]
foreach experiment, nodes : {'churn': '200', 'stalls': '200', 'cycles': '200', 'flips': '300', 'law': '1000', 'far': '300',
    'events': '100', 'bootstrap': '2000', 'kill90': '1000'}
  test('scale_' + experiment, scale, args: [experiment, nodes], suite: 'sim', timeout: 240)
endforeach

foreach experiment, nodes : {'law': '100000', 'flips': '10000', 'loss': '10000', 'kill50': '10000',
    'kill80': '10000', 'kill90': '10000', 'stalls': '10000', 'cycles': '2000', 'churn': '2000', 'bootstrap': '100000'}
  test('scale_' + experiment + '_' + nodes, scale, args: [experiment, nodes], suite: 'long_simulations',
    timeout: 1800)
endforeach

# A second build of the engines and the node, with planted bugs. Builds with sanitizers do not run it, and omit it to
# save compile time.
if get_option('b_sanitize') != 'none'
  subdir_done()
endif
sim_planted = executable('sim_planted', sim_sources, 'planted.c', '../unit/log/raft/raft_cluster.c',
  planted.process(sim_planted_sources, preserve_path_from: meson.project_source_root()),
  c_args: '-DHM_PLANTED', link_args: sim_link, dependencies: [state, conf, output, sim_deps])
plain_tests += [sim, sim_planted, scale]
test('sim_planted', sim_planted, suite: 'plain_simulations', timeout: 240,
  args: ['--planted', '--seeds', '400', 'journal_without_sync', 'quorum_of_half', 'feed_skips_gap',
    'commit_beats_push', 'join_before_commit', 'figure_8', 'leader_counts_undurable',
    'leads_after_failed_write', 'bootstraps_second_cluster', 'promises_twice', 'boot_used_before_durable', 'journal_drops_vote',
    'journal_removes_too_much', 'journal_reuses_too_much', 'journal_trusts_old_header',
    'prevote_is_vote', 'candidacy_not_persisted', 'no_fence', 'old_generation_counts', 'ignores_generations',
    'removes_lagging_member', 'epoch_not_raised', 'view_skips_join', 'never_releases_members', 'backup_unchecked',
    'trims_a_session', 'packs_one_too_few', 'restores_old_generation',
    'feed_takes_stale_epoch', 'admitted_before_commit', 'one_report_is_enough', 'all_shares_move',
    'stale_keepalive_counts', 'expired_lease_may_be_replayed', 'replay_extends_lease',
    'refusal_not_retried', 'withdrawal_not_logged', 'failures_never_expire',
    'first_failed_not_restored', 'stays_braked', 'accepts_frames_for_other_peers', 'opens_frames_for_other_nodes',
    'any_certificate', 'any_root_admits', 'many_ids_per_key', 'revocation_keeps_key', 'revocation_keeps_secret',
    'revoked_member_is_trusted', 'secret_for_any_role', 'sends_to_any_peer', 'allows_impersonation', 'accepts_any_role',
    'writes_records_of_any_role', 'token_list_is_lost', 'commit_ignores_names', 'claims_ignore_names', 'routes_ignore_names',
    'drained_ignores_names', 'push_ignores_names', 'narrowing_keeps_config', 'narrowing_keeps_push'] + module_bugs)
# This test is the longest and uses one core, so it starts first.
test('sim_planted_all', sim_planted, args: ['--planted'], suite: 'long_simulations', timeout: 3600, priority: 1)
