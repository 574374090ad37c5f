# Connection probes and key probes, for commands.
connection_probe_lib = static_library('hm_connection_probe', 'connection_probe.c', 'key_probe.c',
  dependencies: module_headers + [sodium])
connection_probe = declare_dependency(link_with: connection_probe_lib)
