unit_tests += [
  ['departures', files('test_departures.c', '../state_fixture.c'), [state]],
  ['removal_brake', files('test_removal_brake.c'), [state]],
  ['removal_brake_limit', files('test_removal_brake_limit.c'), [state]],
  ['sessions', files('test_sessions.c'), [state]],
  ['state_lite_clients', files('test_state_lite_clients.c', '../state_fixture.c'), [state]],
]
