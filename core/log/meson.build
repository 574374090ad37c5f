log_sources = files('backup_format.c', 'client_calls.c', 'client_sessions.c', 'idle_log.c', 'retained_entries.c', 'logs.c', 'packed_entries.c', 'participant.c',
  'replica.c', 'sessions.c')
log_lib = static_library('hm_log', log_sources, dependencies: engine)
log = declare_dependency(link_with: log_lib, dependencies: engine)
