unit_tests += [
  ['event_cursor', files('test_event_cursor.c', '../../../core/cli/commands/events/event_cursor.c'), [io, machine, output]],
]
