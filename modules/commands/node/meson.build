# The commands that run and inspect a node, and describe the program.
node_commands_lib = static_library('hm_node_commands',
  'check_config.c',
  'completion.c',
  'metrics.c',
  'protocol.c',
  'run.c',
  'schema.c',
  'status.c',
  'version.c',
  include_directories: public_headers, dependencies: [command_client])
