unit_tests += [
  ['site_changes', files('test_site_changes.c'), [state]],
  ['vhost_grants', files('test_vhost_grants.c', '../state_fixture.c'), [state]],
]
