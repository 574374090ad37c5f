if nginx_module
  system_tests += [
    {'name': 'doctor_units', 'script': files('test_doctor_units.py'), 'suite': 'plain', 'timeout': 400, 'priority': 1},
    {'name': 'units', 'script': files('test_units.py'), 'suite': 'plain', 'timeout': 400},
    {'name': 'init', 'script': files('test_init.py'), 'suite': 'plain', 'timeout': 400, 'args': ['test_first_machine',
     'test_wrong_options', 'test_missing_key']},
    {'name': 'init_full', 'script': files('test_init.py'), 'suite': 'plain_full', 'timeout': 2400, 'is_parallel': false,
     'args': ['test_odd_names', 'test_interrupted', 'test_files_of_the_operator', 'test_changed_by_hand',
     'test_tls_of_ones_own', 'test_purge', 'test_port_80_taken', 'test_with_systemd_resolved', 'test_with_dnsmasq',
     'test_without_systemd', 'test_a_lost_cluster_returns', 'test_with_a_resolver_on_loopback',
     'test_dnsmasq_comes_later', 'test_without_the_key', 'test_interrupted_role', 'test_address_of_another_server',
     'test_a_domain_that_others_have']},
    {'name': 'join', 'script': files('test_join.py'), 'suite': 'plain', 'timeout': 400, 'priority': 1,
     'args': ['test_four_machines', 'test_a_lost_control_node_is_replaced']},
    {'name': 'join_full', 'script': files('test_join.py'), 'suite': 'plain_full', 'timeout': 2400, 'is_parallel': false,
     'priority': 1, 'args': ['test_bootstrap_node_without_data', 'test_moved', 'test_renamed', 'test_only_voter_renamed',
     'test_nginx_alone',
   'test_a_token_for_nginx_enrolls_the_name_of_nginx', 'test_nginx_comes_later', 'test_no_vip_for_an_nginx_that_waits', 'test_life_of_keys',
     'test_two_joins_at_once', 'test_a_rebuilt_machine_waits_for_its_predecessor', 'test_new_keys_under_a_chosen_name',
     'test_a_control_role_without_authorization_is_removed',
     'test_stopped_nodes', 'test_a_repeated_join_adds_no_nginx', 'test_the_vip_of_a_revoked_nginx',
     'test_revoked_nginx_without_a_trusted_list',
     'test_restore_reports_cluster_problems', 'test_a_former_control_node_stops_its_backups']},
    {'name': 'clones_full', 'script': files('test_clones.py'), 'suite': 'plain_full', 'timeout': 2400,
     'is_parallel': false},
    {'name': 'networks_full', 'script': files('test_networks.py'), 'suite': 'plain_full', 'timeout': 2400,
     'is_parallel': false},
    {'name': 'reboots_full', 'script': files('test_reboots.py'), 'suite': 'plain_full', 'timeout': 600,
     'is_parallel': false},
    # Tests the packages that `./build.sh deb` has made.
    {'name': 'packages', 'script': files('test_packages.py'), 'suite': 'plain', 'timeout': 400, 'is_parallel': false,
     'priority': -1, 'args': ['test_life_of_a_package', 'test_removal_never_breaks_nginx', 'test_tarball',
     'test_development_package_depends_on_included_headers']},
    {'name': 'packages_full', 'script': files('test_packages.py'), 'suite': 'plain_full', 'timeout': 2400,
     'is_parallel': false, 'priority': -1, 'args': ['test_new_release', 'test_install_tutorial']},
    {'name': 'recipes_full', 'script': files('test_recipes.py'), 'suite': 'plain_full', 'timeout': 2400,
     'is_parallel': false},
  ]
endif

test('install', fewer_rights, args: [files('../install.sh'), meson.project_build_root()], suite: 'plain')
if is_variable('static_hivemind')
  system_tests += {'name': 'static', 'script': files('test_static.py'), 'suite': 'plain', 'timeout': 30, 'depends': static_hivemind}
  plain_tests += static_hivemind
endif
