# Finds the modules, the settings and the nodes of this machine.
plugin_loading_lib = static_library('hm_plugin_loading',
  'filter_schema.c',
  'machine_daemons.c',
  'module_loader.c',
  'node_conflicts.c',
  'node_paths.c',
  'settings_reader.c',
  include_directories: public_headers, dependencies: [machine, compiler.find_library('dl'), jansson])
plugin_loading = declare_dependency(link_with: plugin_loading_lib, dependencies: [machine, compiler.find_library('dl'), jansson])
