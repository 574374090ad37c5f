# The requests and the output that several commands share.
command_client_lib = static_library('hm_command_client',
  'config_trust.c',
  'machine_history.c',
  'reload_lock.c',
  'reply_printer.c',
  'restart_advice.c',
  'reviews.c',
  include_directories: public_headers, dependencies: [command_line, output])
command_client = declare_dependency(link_with: command_client_lib, dependencies: [command_line, output])
