# Role secrets, clock checks, connection probes and key probes.
role_support_lib = static_library('hm_role_support', 'clock_check.c', 'shared_secret.c', dependencies: module_headers + [sodium])
role_support = declare_dependency(link_with: role_support_lib, dependencies: sodium)
connection_probe_lib = static_library('hm_connection_probe', 'connection_probe.c', 'key_probe.c',
  dependencies: module_headers + [sodium])
connection_probe = declare_dependency(link_with: connection_probe_lib)
