# Sets clocks wrong, and tells a load. It is preloaded, and must not bring the sanitizers' libraries in before the program's.
clock = shared_library('clock', 'clock.c', name_prefix: '', override_options: ['b_sanitize=none'])
plain_tests += clock
# Tests with a higher `priority` begin first: the longest ones, so that none is left to run alone at the end. Those that need the
# machine to themselves are last, since each of them waits for all that run.
# Real processes on loopback. A row a test; what runs inside Debian's nginx is in the suite `plain`.
examples = files('examples.sh')
test('examples', fewer_rights, args: [examples, hivemind, meson.project_source_root() / 'conf.examples'],
  depends: modules_so + [dns_so], suite: 'unit')
if nginx_module
  nginx_line_module = shared_module('ngx_hivemind_line', nginx_sources, 'line_feeder.c',
    name_prefix: '', c_args: nginx_module_args, link_args: nginx_module_link,
    dependencies: [nginx, ngx_table, io])
  nginx_sticky = shared_module('ngx_sticky', 'sticky.c', name_prefix: '', c_args: nginx_module_args,
    dependencies: nginx)
  nginx_env = ['HIVEMIND_BUILD=' + meson.project_build_root()] # for `hivemind keygen`
  test('nginx', find_program('nginx.py'), args: [nginx_line_module], suite: 'plain',
    timeout: 120, depends: nginx_sticky, env: nginx_env)
  test('nginx_sites', find_program('nginx_sites.py'), args: [nginx_line_module], suite: 'plain', env: nginx_env)
  test('nginx_sticky', find_program('nginx_sticky.py'), args: [nginx_line_module], suite: 'plain', env: nginx_env)
  test('nginx_stream', find_program('nginx_stream.py'), args: [nginx_line_module, ngx_stream_hivemind], env: nginx_env, suite: 'plain', timeout: 120)
  test('nginx_silent', find_program('nginx_silent.py'), args: [nginx_line_module, ngx_stream_hivemind], env: nginx_env, suite: 'plain',
    timeout: 120)
  foreach name, file : {'example_nginx': 'conf.examples/nginx.conf', 'manual_nginx': 'docs/how-to/nginx-module.md'}
    test(name, fewer_rights, suite: 'plain',
      args: [examples, hivemind, meson.project_source_root() / file, ngx_hivemind])
  endforeach
  one_node = executable('one_node', 'one_node.c', dependencies: [io, node])
  plain_tests += [nginx_line_module, nginx_sticky, one_node]
  foreach name, more : {'nginx_cluster': [], 'nginx_orders': ['orders']}
    test(name, find_program('nginx_cluster.py'), args: [ngx_hivemind, one_node, hivemind] + more,
      suite: 'plain', timeout: 180, priority: 1, depends: clock, env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
  endforeach
  test('nginx_revoked', find_program('nginx_revoked.py'), args: [ngx_hivemind], suite: 'plain_full',
    timeout: 600, env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
  test('forgeries', find_program('forgeries.py'), args: [ngx_hivemind], suite: 'plain_full',
    timeout: 600, env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
  # On several machines: network namespaces, or bare Debians with systemd. Exit 77, skipped, where the
  # kernel permits none. What takes minutes is in `plain_full`; the rest shows that each of them works.
  foreach row : [
    ['doctor', 'plain', ['test_other_users', 'test_notes', 'test_dev', 'test_nobody', 'test_empty_key']],
    ['doctor', 'plain_full', ['test_faults', 'test_two', 'test_without_a_control_plane']],
    ['doctor_units', 'plain', []],
    ['units', 'plain', []],
    ['sites', 'plain', []],
    ['renamed', 'plain', []],
    ['nginx_addon', 'plain', []],
    ['nginx_proxies', 'plain', []],
    ['init', 'plain', ['test_first_machine', 'test_wrong_options', 'test_missing_key']],
    ['init', 'plain_full', ['test_odd_names', 'test_interrupted', 'test_a_persons_files', 'test_changed_by_hand', 'test_tls_of_ones_own',
      'test_purge', 'test_port_80_taken', 'test_beside_resolved', 'test_beside_dnsmasq', 'test_without_systemd',
      'test_a_lost_cluster_comes_back', 'test_beside_a_resolver_on_loopback', 'test_dnsmasq_comes_later', 'test_without_the_key']],
    ['join', 'plain', ['test_four_machines', 'test_a_lost_control_node_is_replaced']],
    ['join', 'plain_full', ['test_founder_without_data', 'test_moved', 'test_renamed', 'test_only_voter_renamed', 'test_nginx_alone',
                            'test_nginx_comes_later', 'test_no_vip_for_an_nginx_that_waits', 'test_life_of_keys',
                            'test_two_joins_at_once', 'test_a_rebuilt_machine_waits_for_its_predecessor',
                            'test_new_keys_under_a_chosen_name',
                            'test_stopped_nodes', 'test_a_repeated_join_adds_no_nginx',
                            'test_the_vip_of_a_revoked_nginx', 'test_restore_reports_cluster_problems']],
    ['clones', 'plain_full', []],
    ['packages', 'plain', ['test_life_of_a_package', 'test_removal_never_breaks_nginx', 'test_tarball']], # those that `./build.sh deb` has made
    ['packages', 'plain_full', ['test_new_release', 'test_install_tutorial']],
    ['recipes', 'plain_full', []],
    ['engines', 'plain_full', []],
    ['soak', 'plain_full', []], # five minutes; `test_soak.py SEED` has the same accidents again
  ]
    test(row[0] + (row[1] == 'plain' ? '' : '_full'), find_program('test_' + row[0] + '.py'), suite: row[1],
      args: row[2], timeout: row[1] == 'plain' ? 400 : 2400, is_parallel: row[1] == 'plain' and row[0] != 'packages',
      priority: {'join': 1, 'doctor_units': 1, 'packages': -1}.get(row[0], 0),
      depends: modules_so + [dns_so, hivemind, ngx_hivemind, ngx_stream_hivemind, clock],
      env: ['HIVEMIND_BUILD=' + meson.project_build_root(), 'HIVEMIND_CLOCK_LIBRARY=' + clock.full_path()])
  endforeach
endif
# Runs the configuration blocks of the README.
test('smoke', find_program('test_smoke.py'), suite: 'smoke', timeout: 120,
  env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
# The demo with its accidents: what the README promises, on the binaries that ship.
test('demo', fewer_rights, args: [files('demo.sh'), meson.project_build_root(), '--once'], suite: 'plain',
  timeout: 240, is_parallel: false, priority: -1)

# Whole nodes of this build, with its sanitizers. `cli` has sockets in /run/hivemind, where others look for nodes.
test('cli', find_program('test_cli.py'), suite: 'system', timeout: 240,
  env: ['HIVEMIND_BUILD=' + meson.project_build_root()], is_parallel: false, priority: -1)
# What a power cut would lose, by a library that is preloaded; it is none of the product's parts, and
# must not bring the sanitizers' libraries in before those of the program.
power = shared_library('power', 'power.c', name_prefix: '', dependencies: dependency('threads'),
  override_options: ['b_sanitize=none'])
faults_env = ['HIVEMIND_BUILD=' + meson.project_build_root(), 'HIVEMIND_POWER=' + power.full_path()]
# Gets the cluster key by a join token, and changes nothing.
executable('enroll', 'enroll.c', dependencies: io)
test('history', find_program('test_history.py'), suite: 'unit')
test('faults', find_program('test_faults.py'), suite: 'system', timeout: 300, depends: power, env: faults_env)
test('faults_long', find_program('test_faults.py'), args: ['test_rounds'], suite: 'full',
  timeout: 3600, is_parallel: false, priority: -1, depends: power,
  env: faults_env + ['HIVEMIND_FAULTS_SECONDS=1200'])
test('upgrade', find_program('test_upgrade.py'), suite: 'plain', timeout: 600,
  env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
test('federation_https', find_program('test_federation_https.py'), suite: 'plain', timeout: 240,
  env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
# How long the node's thread computes, in the build that is shipped.
test('dns_large', find_program('test_dns_large.py'), suite: 'plain', timeout: 400, is_parallel: false, priority: -1,
  env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
# With the private nginx, which a build with sanitizers has not.
test('dev', find_program('test_cli.py'), args: ['test_dev'], suite: 'plain', timeout: 120,
  env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
test('website', find_program('test_website.py'), suite: 'plain', timeout: 180, depends: manual,
  env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
test('install', fewer_rights, args: [files('install.sh'), meson.project_build_root()], suite: 'plain')
# Built outside, as a role of others is; not for a program with sanitizers.
foreach name : ['abi', 'modules']
  test(name, find_program('test_' + name + '.py'), suite: 'plain', timeout: 120, depends: modules_so,
    env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
endforeach
# Beside others: ports, directories and processes are their own.
test('resolved', find_program('test_resolved.py'), args: [meson.project_build_root() / 'debian'],
  suite: 'system', timeout: 120, env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
foreach name : [
    'addresses',
    'keys',
    'images',
    'roles_end',
    'admission',
    'root_key',
    'backup',
    'brake',
    'checks',
    'cluster',
    'cold_start',
    'consul',
    'containers',
    'control',
    'dns',
    'dns_cuts',
    'dns_discovery',
    'dns_files',
    'dns_filters',
    'dns_hostile',
    'dns_keys',
    'dns_records',
    'dns_updates',
    'dnssec',
    'dnstap',
    'events',
    'federation',
    'forward',
    'hostile',
    'http',
    'http_events',
    'http_hostile',
    'forged_datagrams',
    'liars',
    'lite',
    'log',
    'manual',
    'metrics',
    'names',
    'partition',
    'problems',
    'puppets',
    'recovery',
    'secondary',
    'store',
    'store_streams',
    'stranger',
    'token',
    'transfer',
    'vip',
  ]
  test(name, find_program('test_' + name + '.py'), suite: 'system', timeout: 240, depends: clock,
    priority: name in ['backup', 'federation', 'keys', 'partition', 'puppets', 'store', 'vip'] ? 1 : 0,
    env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
endforeach
test('blog', find_program('test_blog.py'), args: ['test_each_side_posts'], suite: 'system', timeout: 240,
  env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
test('autoscaler', find_program('test_autoscaler.py'), args: ['test_least'], suite: 'system', timeout: 120,
  env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
test('autoscaler_load', find_program('test_autoscaler.py'), args: ['test_load'], suite: 'full', timeout: 300, depends: clock,
  env: ['HIVEMIND_BUILD=' + meson.project_build_root()]) # the load must be high, then low, for a minute
test('new_secrets', find_program('test_new_secrets.py'), suite: 'full', timeout: 240, depends: clock,
  env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
test('certificates', find_program('test_certificates.py'), suite: 'plain_full', timeout: 240,
  env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
# With the nginx module, which a build with sanitizers has not.
test('blog_browser', find_program('test_blog.py'), args: ['test_in_a_browser'], suite: 'plain', timeout: 120,
  env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
test('consul_npm', find_program('test_consul.py'), args: ['npm'], suite: 'plain_full', timeout: 120,
  env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
test('http_types', find_program('test_http.py'), args: ['types'], suite: 'plain_full', timeout: 120,
  env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
test('http_crowd', find_program('test_http_hostile.py'), args: ['test_crowd'], suite: 'full', timeout: 240, is_parallel: false, priority: -1,
  env: ['HIVEMIND_BUILD=' + meson.project_build_root(), 'HIVEMIND_HTTP_STREAMS=10000'])
if is_variable('static_hivemind')
  test('static', find_program('test_static.py'), suite: 'plain', depends: static_hivemind,
    env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
  plain_tests += static_hivemind
endif
# The library as it is installed, so in the build that is shipped.
test('embed_installed', find_program('test_embed.py'), suite: 'plain', timeout: 180,
  env: ['HIVEMIND_BUILD=' + meson.project_build_root()])
