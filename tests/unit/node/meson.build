unit_tests += [
  ['backup', files('test_backup.c'), [node]],
  ['backup_fetch', files('test_backup_fetch.c'), [node_cluster]],
  ['catalog', files('test_catalog.c'), [node, wire_random]],
  ['cluster_bootstrap', files('test_cluster_bootstrap.c'), [node_cluster]],
  ['generations', files('test_generations.c'), [node_cluster]],
  ['log_calls', files('test_log_calls.c'), [node_cluster]],
  ['module_node', files('test_module_node.c'), [modules]],
  ['node', files('test_node.c'), [node_cluster]],
  ['node_connectivity', files('test_node_connectivity.c'), [node_cluster]],
  ['node_consumer', files('test_node_consumer.c', 'consumer_world.c'), [node]],
  ['node_events', files('test_node_events.c'), [node_cluster]],
  ['node_hostile', files('test_node_hostile.c'), [node, wire_random]],
  ['node_joins', files('test_node_joins.c'), [node_cluster]],
  ['node_leave', files('test_node_leave.c'), [node_cluster]],
  ['node_phase', files('test_node_phase.c'), [node_cluster]],
  ['node_required', files('test_node_required.c'), [node_cluster]],
  ['permissions', files('test_permissions.c'), [node_cluster]],
  ['policy', files('test_policy.c', 'policy_matrix.c'), [node_cluster, wire_random]],
  ['quotas', files('test_quotas.c'), [node_cluster]],
  ['recovery', files('test_recovery.c', '../journal_disk.c'), [node_cluster]],
  ['role_requests', files('test_role_requests.c'), [module_dependency.get('dc', []), modules, node_cluster]],
  ['secure_admission', files('test_secure_admission.c'), [node_cluster]],
  ['secure_events', files('test_secure_events.c'), [node_cluster]],
  ['secure_images', files('test_secure_images.c'), [node_cluster]],
  ['secure_lite_clients', files('test_secure_lite_clients.c'), [node_cluster]],
  ['secure_members', files('test_secure_members.c'), [node_cluster]],
  ['secure_services', files('test_secure_services.c'), [node_cluster]],
  ['secure_views', files('test_secure_views.c'), [node_cluster]],
]

if get_option('b_sanitize') == 'none'
  # The enforcement of the policy once more, with its planted bugs. These objects take the place of
  # those in the node's library.
  policy_planted = files('../../../core/node/dispatch.c', '../../../core/node/runtime/policy.c',
    '../../../core/node/runtime/inbound_policy.c', '../../../core/node/runtime/node_permissions.c',
    '../../../core/node/runtime/send_policy.c')
  test_policy_planted = executable('test_policy_planted', 'test_policy_planted.c', 'policy_matrix.c',
    planted.process(policy_planted), c_args: '-DHM_PLANTED',
    dependencies: [node_cluster, wire_random, unit_test])
  test('policy_planted', test_policy_planted, suite: 'plain_simulations', timeout: 120)
  plain_tests += test_policy_planted
endif

# Loads the modules instead of linking them; what they call is found in the program.
test_module_load = executable('test_module_load', 'test_module_load.c',
  c_args: '-DMODULES="' + meson.project_build_root() / 'modules"', export_dynamic: true,
  link_whole: [base_lib, wire_lib, engine_lib, log_lib, state_lib, conf_lib, node_lib, io_lib],
  dependencies: [io, unit_test, meson.get_compiler('c').find_library('dl', required: false)])
test('module_load', test_module_load, depends: modules_so, suite: 'unit')
quick_tests += test_module_load
