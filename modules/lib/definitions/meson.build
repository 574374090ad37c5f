# The definitions of a machine's services, for the role host and for the commands that apply them.
definitions_lib = static_library('hm_definitions',
  'block_settings.c',
  'host_ports.c',
  'service_entries.c',
  dependencies: module_headers)
definitions = declare_dependency(link_with: definitions_lib)
