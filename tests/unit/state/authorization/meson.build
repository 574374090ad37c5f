unit_tests += [
  ['state_admission', files('test_state_admission.c'), [state]],
  ['state_name_lists', files('test_state_name_lists.c'), [state]],
]
