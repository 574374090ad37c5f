# Parses and runs commands, including the commands of plugins.
command_line_lib = static_library('hm_command_line',
  'admin_hooks.c',
  'command_line.c',
  'common_options.c',
  'help_topics.c',
  'markdown.c',
  'module_commands.c',
  'module_output.c',
  'node_client.c',
  'printer.c',
  'prompt.c',
  include_directories: public_headers, dependencies: [plugin_loading, plugin_output])
command_line = declare_dependency(link_with: command_line_lib, dependencies: [plugin_loading, plugin_output])
