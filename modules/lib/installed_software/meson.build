# Inspection of the machine's resolver, nginx and package manager, for setup steps and doctor checks.
resolv = meson.get_compiler('c').find_library('resolv')
machine_inspection_lib = static_library('hm_machine_inspection',
  'dns_probe.c',
  'known_resolvers.c',
  'nginx_includes.c',
  'nginx_install.c',
  'package_manager.c',
  'process_age.c',
  dependencies: module_headers + [resolv])
machine_inspection = declare_dependency(link_with: [machine_inspection_lib, nginx_config_lib], dependencies: resolv)
