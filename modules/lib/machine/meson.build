# Inspection of the machine's resolver and nginx, for setup steps and doctor checks.
resolv = meson.get_compiler('c').find_library('resolv')
search_nginx_config = custom_target('search_nginx_config', input: 'search_nginx_config.sh', output: 'search_nginx_config.h',
  capture: true, command: [embed_file, '@INPUT@'])
machine_inspection_lib = static_library('hm_machine_inspection', search_nginx_config,
  'dns_probe.c',
  'known_resolvers.c',
  'nginx_install.c',
  'process_age.c',
  dependencies: module_headers + [resolv])
machine_inspection = declare_dependency(link_with: machine_inspection_lib, dependencies: resolv)
