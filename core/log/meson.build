subdir('raft')
subdir('journal')
log_sources = raft_sources + journal_sources + files(
  'backup_format.c',
  'client_calls.c',
  'client_sessions.c',
  'format_file.c',
  'idle_log.c',
  'logs.c',
  'packed_entries.c',
  'participant.c',
  'replica.c',
  'retained_entries.c',
  'sessions.c',
)
log_lib = static_library('hm_log', log_sources, dependencies: effects)
log = declare_dependency(link_with: log_lib, dependencies: effects)
