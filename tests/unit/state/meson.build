unit_tests += [
  ['committed', files('test_committed.c', 'state_fixture.c'), [state]],
  ['state', files('test_state.c', 'state_fixture.c'), [state]],
  ['state_zones', files('test_state_zones.c', 'state_fixture.c'), [state]],
]
