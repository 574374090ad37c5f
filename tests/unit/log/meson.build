unit_tests += [
  ['idle_logs', files('test_idle_logs.c'), [log]],
  ['log_client', files('test_log_client.c'), [log]],
  ['participant', files('test_participant.c'), [log]],
  ['retained_entries', files('test_retained_entries.c'), [log]],
]
