# Code that several modules share. It is a library, not a module: each shared object has its own copy.
shared_role_sources = files('clock_check.c', 'shared_secret.c')
connection_probe_lib = static_library('hm_connection_probe', 'connection_probe.c', dependencies: module_headers + [sodium])
connection_probe = declare_dependency(link_with: connection_probe_lib)
