unit_tests += [
  ['committed', files('test_committed.c', 'state_fixture.c'), [state]],
  ['departures', files('test_departures.c', 'state_fixture.c'), [state]],
  ['forged_records', files('test_forged_records.c'), [state]],
  ['members', files('test_members.c'), [state]],
  ['removal_brake', files('test_removal_brake.c'), [state]],
  ['sessions', files('test_sessions.c'), [state]],
  ['site_changes', files('test_site_changes.c'), [state]],
  ['state', files('test_state.c', 'state_fixture.c'), [state]],
  ['state_admission', files('test_state_admission.c'), [state]],
  ['state_lite_clients', files('test_state_lite_clients.c', 'state_fixture.c'), [state]],
  ['state_name_lists', files('test_state_name_lists.c'), [state]],
  ['state_zones', files('test_state_zones.c', 'state_fixture.c'), [state]],
  ['vhost_grants', files('test_vhost_grants.c', 'state_fixture.c'), [state]],
]

if 'control' in module_dependency
  unit_tests += [
    ['site_comparison', files('test_site_comparison.c'), [module_dependency['control'], state, output]],
    ['login_comparison', files('test_login_comparison.c'), [module_dependency['control'], state, output]],
    ['site_file', files('test_site_file.c'), [module_dependency['control'], state, output]],
  ]
endif
