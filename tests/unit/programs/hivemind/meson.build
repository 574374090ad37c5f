unit_tests += [
  ['event_cursor', files('test_event_cursor.c', '../../../../core/programs/hivemind/commands/events/event_cursor.c'), [io, machine, output]],
  ['problem_levels', files('test_problem_levels.c', '../../../../core/programs/hivemind/commands/events/problem_levels.c'), [base]],
]
