# The requests and the output that several commands share.
command_client_lib = static_library('hm_command_client',
  'machine_history.c',
  'reply_printer.c',
  'reviews.c',
  include_directories: public_headers, dependencies: [command_line, output])
command_client = declare_dependency(link_with: command_client_lib, dependencies: [command_line, output])
