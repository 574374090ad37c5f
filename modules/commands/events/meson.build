# The commands that emit and follow events.
events_commands_lib = static_library('hm_events_commands',
  'emit.c',
  'error_watch.c',
  'event_cursor.c',
  'event_delivery.c',
  'events.c',
  'outage_watch.c',
  'problem_levels.c',
  'problem_watch.c',
  'recovery_watch.c',
  include_directories: public_headers, dependencies: [command_client, cluster_problems])
