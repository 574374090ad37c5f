unit_tests += [
  ['event_cursor', files('test_event_cursor.c', '../event_cursor.c'), [io, machine, output]],
  ['problem_levels', files('test_problem_levels.c', '../problem_levels.c'), [base]],
]
