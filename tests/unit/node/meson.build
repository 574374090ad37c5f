unit_tests += [
  ['backup', files('test_backup.c'), [node]],
  ['backup_fetch', files('test_backup_fetch.c'), [node_cluster]],
  ['broken_links', files('test_broken_links.c'), [node_cluster]],
  ['catalog', files('test_catalog.c'), [node, wire_random]],
  ['cluster_bootstrap', files('test_cluster_bootstrap.c'), [node_cluster]],
  ['control_release', files('test_control_release.c'), [node_cluster]],
  ['feature_level', files('test_feature_level.c'), [node_cluster]],
  ['consumer_costs', files('test_consumer_costs.c'), [node_cluster]],
  ['generations', files('test_generations.c'), [node_cluster]],
  ['idle_buffers', files('test_idle_buffers.c'), [node_cluster]],
  ['listings', files('test_listings.c'), [node_cluster]],
  ['log_calls', files('test_log_calls.c'), [node_cluster]],
  ['log_state', files('test_log_state.c'), [node_cluster]],
  ['module_node', files('test_module_node.c'), [modules]],
  ['node', files('test_node.c', 'test_announced_sites.c'), [node_cluster]],
  ['node_connectivity', files('test_node_connectivity.c'), [node_cluster]],
  ['node_consumer', files('test_node_consumer.c', 'consumer_world.c'), [node]],
  ['node_events', files('test_node_events.c'), [node_cluster]],
  ['node_hostile', files('test_node_hostile.c'), [node, wire_random]],
  ['node_joins', files('test_node_joins.c'), [node_cluster]],
  ['node_leave', files('test_node_leave.c'), [node_cluster]],
  ['node_phase', files('test_node_phase.c'), [node_cluster]],
  ['node_required', files('test_node_required.c'), [node_cluster]],
  ['overload', files('test_overload.c'), [node_cluster]],
  ['permissions', files('test_permissions.c'), [node_cluster]],
  ['policy', files('test_policy.c', 'policy_matrix.c'), [node_cluster, wire_random]],
  ['quotas', files('test_quotas.c'), [node_cluster]],
  ['store_write_order', files('test_store_write_order.c'), [node]],
  ['recovery', files('test_recovery.c', '../journal_disk.c'), [node_cluster]],
  ['role_requests', files('test_role_requests.c'), [modules, node_cluster]],
  ['secure_admission', files('test_secure_admission.c'), [node_cluster]],
  ['secure_events', files('test_secure_events.c'), [node_cluster]],
  ['secure_images', files('test_secure_images.c'), [node_cluster]],
  ['secure_lite_clients', files('test_secure_lite_clients.c'), [node_cluster]],
  ['secure_members', files('test_secure_members.c'), [node_cluster]],
  ['secure_names', files('test_secure_names.c'), [node_cluster]],
  ['secure_services', files('test_secure_services.c'), [node_cluster]],
  ['secure_views', files('test_secure_views.c'), [node_cluster]],
  ['service_rules', files('test_service_rules.c'), [node_cluster]],
  ['service_summaries', files('test_service_summaries.c'), [node, cluster_problems, output, io]],
  ['unresponsive_grace', files('test_unresponsive_grace.c'), [node_cluster]],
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

  # Past fixes, reverted one at a time (sim/planted.txt). The regression test of each fix must pass with the
  # fix, and fail without it.
  reverted_fixes = static_library('reverted_fixes', 'reverted_fix.c', planted.process(files(
    '../../../core/node/consumer/initial_sync.c',
    '../../../core/node/control/member_removal.c',
    '../../../core/node/control/proposals.c',
    '../../../core/node/cluster_repair/moved_voters.c',
    '../../../core/state/authorization/admission_rules.c',
    '../../../core/state/authorization/authorization.c',
    '../../../core/state/authorization/authorization_rules.c',
    '../../../core/state/membership/lite_request_rules.c',
    '../../../core/state/authorization/revoke_rules.c',
  )), c_args: '-DHM_PLANTED', dependencies: [node, cmocka], build_by_default: false)
  foreach source, bugs : {
    'test_node_consumer.c': {
      'records_lag_behind': 'test_a_served_copy_matches_its_log_position',
    },
    'test_secure_admission.c': {
      'enrollment_needs_no_signature': 'test_an_enrollment_needs_the_signatures_of_token_and_machine',
      'unknown_key_writes_to_log': 'test_the_cluster_key_alone_writes_nothing_into_the_log',
      'one_token_evicts_member': 'test_the_machines_of_one_token_remove_only_the_dead',
    },
    'test_secure_lite_clients.c': {
      'unknown_lite_writes_to_log': 'test_the_end_of_a_lite_client_without_authorization_is_not_logged',
      'lite_without_limits': 'test_no_node_takes_a_config_that_no_keepalive_could_have',
    },
    'test_secure_members.c': {
      'member_moves_voter': 'test_no_node_can_report_the_move_of_another_voter',
    },
    'test_secure_views.c': {
      'report_of_any_address': 'test_a_report_applies_only_to_the_address_in_the_log',
    },
    '../state/authorization/test_state_admission.c': {
      'revocation_keeps_token': 'test_revocation_is_final_and_frees_the_name',
      'token_renames_key': 'test_a_name_is_bound_to_one_key_and_one_member',
      'new_key_forgets_roles': 'test_a_new_key_does_not_avoid_the_rotation_of_secrets',
      'takes_shortened_nginx_name': 'test_a_shortened_nginx_name_is_bound_to_one_key',
      'control_record_expires': 'test_a_promoted_machine_is_not_ephemeral',
      'enrollment_is_replayed': 'test_a_replayed_enrollment_is_rejected',
      'lite_is_known_by_id': 'test_a_lite_client_needs_its_key_and_a_free_name',
    },
  }
    fixtures = source == 'test_node_consumer.c' ? ['consumer_world.c'] : []
    program = executable(source.split('/')[-1].replace('.c', '_reverted'), source, fixtures, link_whole: reverted_fixes,
      dependencies: [node_cluster, unit_test], override_options: ['optimization=0'])
    plain_tests += program
    foreach bug, name : bugs
      test('fixed_' + bug, program, env: {'HIVEMIND_ONLY_TEST': name}, suite: 'plain_simulations')
      test('reverted_' + bug, files('../../expect_failure.sh'), args: [program],
        env: {'HIVEMIND_ONLY_TEST': name, 'HIVEMIND_PLANTED_BUG': bug}, suite: 'plain_simulations')
    endforeach
  endforeach
endif

# Loads the modules instead of linking them. The modules resolve their symbols in the test program.
test_module_load = executable('test_module_load', 'test_module_load.c',
  c_args: '-DMODULES="' + meson.project_build_root() / 'modules"', export_dynamic: true,
  link_whole: program_libs, dependencies: program_deps + [unit_test])
test('module_load', test_module_load, depends: modules_so, suite: 'unit')
quick_tests += test_module_load
