sim_sources = files('byzantine.c', 'byzantine_check.c', 'byzantine_forge.c', 'byzantine_names.c',
  'mass_failures.c', 'log_backups.c', 'log_check.c', 'log_clients.c', 'cluster.c',
  'cluster_check.c', 'crowd.c', 'crowd_net.c', 'crowd_roles.c', 'mass_recovery.c', 'roll_calls.c', 'disk.c', 'faults.c', 'replicated_log.c', 'kinds.c', 'lite_hosts.c', 'lite_hosts_check.c', 'main.c',
  'members.c', 'net.c', 'operator.c', 'backup_restore.c', 'scale.c', 'scale_check.c', 'scale_events.c',
  'scenario.c', 'scenario_cluster.c', 'scenario_returns.c', 'signature_cache.c', 'suites.c', 'bugs.c', 'world.c', 'log_client.c', '../../core/programs/lite/lease.c',
  '../../core/io/transport/handshake_budget.c')
sim_deps = [wire_random]
planted_tables = files('planted.txt')
suite_list = []
module_seeds = {}
module_runs = []
foreach name, simulation : simulations
  suite_list += 'SUITE(' + name + ')'
  sim_sources += simulation['sources']
  sim_deps += simulation['dependencies']
  planted_tables += simulation.get('planted', [])
  module_seeds += simulation['seeds']
  module_runs += simulation['runs']
endforeach
configure_file(output: 'suite_list.h', configuration: {'SIM_SUITE_LIST': ' '.join(suite_list)})
sim_link = '-Wl,--wrap=crypto_sign_verify_detached' # see signature_cache.c
sim = executable('sim', sim_sources, link_args: sim_link, dependencies: [node, sim_deps])
# The number of seeds for the quick tier, for the full tier and for a round of the soak. The integration tier runs a
# quarter of the seeds between the first two numbers. No tier repeats the seeds of another tier.
foreach kind, seeds : {'log': ['200', '2000', '20000'], 'members': ['30', '500', '100000'],
    'cluster': ['6', '25', '500'], 'churn': ['1', '6', '300'],
    'lost': ['2', '15', '300'], 'lite': ['3', '20', '400'],
    'brake': ['3', '20', '400'], 'crowd': ['1', '6', '100'], 'bootstrap': ['6', '40', '2000'],
    'byzantine': ['5', '70', '2000'], 'restricted': ['2', '20', '1000'],
    'rollcall': ['13', '117', '2000'], 'closed': ['30', '800', '10000']} + module_seeds
  quick = seeds[0].to_int()
  integration = (seeds[1].to_int() - quick) / 4
  is_slow = kind == 'crowd' # one seed has up to 1,000 nodes
  first = 1
  foreach row : [['', quick, is_slow ? 'slow' : 'seeds', 240], ['_more', integration, 'plain_simulations', 240],
      ['_many', seeds[1].to_int() - integration - quick, 'full_simulations', 480],
      ['_long', seeds[2].to_int(), 'long_simulations', 3600]]
    test('sim_' + kind + row[0], sim, args: [kind, '--seeds', row[1].to_string(), '--from', first.to_string()],
      suite: row[2], timeout: row[3])
    first += row[1]
  endforeach
  if not is_slow
    test('sim_' + kind + '_first', sim, args: [kind, '--seeds', (quick / 15 + 1).to_string()], suite: 'first_seeds', timeout: 240)
  endif
  test('sim_replay_' + kind, files('replay.sh'), args: [sim, kind], timeout: 120,
    suite: kind in ['brake', 'churn', 'crowd', 'names'] ? 'full_simulations' : 'plain_simulations')
endforeach
foreach name : ['figure_8', 'unpersisted', 'longer_log', 'full_disk', 'rollback', 'relayed', 'wiped_bootstrap_node',
    'boot_not_persisted', 'node_rollback', 'replaced', 'role_returns', 'role_ends_offline', 'control_revoked',
    'cluster_not_persisted', 'two_releases', 'recovery', 'restore', 'lease_holder_fails', 'failure_after_restart',
    'first_keepalive_replayed', 'votes_redirected']
  test('sim_' + name, sim, args: ['--scenario', name], suite: 'sim')
endforeach
test('sim_rollcall_large', sim, args: ['rollcall_large', '--seeds', '13'], suite: 'full_simulations', timeout: 480)
test('sim_rollcall_large_long', sim, args: ['rollcall_large', '--seeds', '130', '--from', '14'], suite: 'long_simulations',
  timeout: 3600)
# The attacker tries to rename itself to NAME-nginx before `revoke NAME`.
test('sim_renamed_before_revocation', sim, args: ['byzantine', '357'], suite: 'sim')
foreach row : module_runs
  test('sim_' + row[0], sim, args: row[1], suite: row[2], timeout: 120)
endforeach

# The simulated part of `bench fleet`. For the wrapped functions, see fleet_views.c.
fleet = executable('fleet', 'fleet_cluster.c', 'fleet_costs.c', 'fleet_main.c', 'fleet_nginx.c', 'fleet_scenarios.c',
  'fleet_views.c', objects: sim.extract_objects('crowd.c', 'crowd_net.c', 'disk.c', 'signature_cache.c', 'world.c'),
  link_args: [sim_link, '-Wl,--wrap=hm_dns_map_put,--wrap=hm_dns_map_remove', '-lm'],
  dependencies: [dns, modules, ngx_table, io, output, splice_oracle])
quick_tests += fleet
test('sim_fleet', fleet, args: ['--deterministic', '--hosts', '40', '--dns', '1', '--nginx', '1', '--rate', '5'], suite: 'seeds',
  timeout: 240)
test('sim_fleet_figures', files('fleet_test.py'), args: [fleet], suite: 'plain_simulations', timeout: 240)

# Membership only, in large clusters.
scale_sources = files('scale.c', 'scale_check.c', 'scale_main.c', 'scale_events.c')
scale = executable('scale', scale_sources, dependencies: [state])
quick_tests += [sim, scale]
foreach experiment, nodes : {'churn': '200', 'stalls': '200', 'cycles': '200', 'flips': '300', 'law': '1000', 'far': '300',
    'events': '100', 'bootstrap': '2000', 'kill90': '1000'}
  test('scale_' + experiment, scale, args: [experiment, nodes], suite: 'seeds', timeout: 240)
endforeach

foreach experiment, nodes : {'law': '100000', 'flips': '10000', 'loss': '10000', 'kill50': '10000',
    'kill80': '10000', 'kill90': '10000', 'stalls': '10000', 'cycles': '2000', 'churn': '2000', 'bootstrap': '100000'}
  test('scale_' + experiment + '_' + nodes, scale, args: [experiment, nodes], suite: 'long_simulations',
    timeout: 1800)
endforeach

# The simulator with planted bugs. Only the files with a bug are compiled again; their objects take the place of the
# objects in the libraries. Builds with sanitizers omit this program.
if get_option('b_sanitize') != 'none'
  subdir_done()
endif
sim_planted_sources = []
foreach path : run_command('sh', '-c', 'sed -n "s/^== //p" "$@" | sort -u', 'sh', planted_tables, check: true).stdout().split()
  sim_planted_sources += files(meson.project_source_root() / path)
endforeach
sim_planted = executable('sim_planted', sim_sources, 'planted.c', '../unit/log/raft/raft_cluster.c',
  planted.process(sim_planted_sources, preserve_path_from: meson.project_source_root()),
  c_args: '-DHM_PLANTED', link_args: sim_link, dependencies: [node, output, names, sim_deps])
plain_tests += [sim, sim_planted, scale]
test('sim_planted', sim_planted, args: ['--planted'], suite: 'full_simulations', timeout: 240)
