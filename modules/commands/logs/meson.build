# The commands for replicated logs.
logs_commands_lib = static_library('hm_logs_commands',
  'log.c',
  'log_append.c',
  'log_list.c',
  'log_read.c',
  include_directories: public_headers, dependencies: [command_client])
