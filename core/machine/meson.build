machine_lib = static_library('hm_machine',
  'dns_probe.c', 'http_probe.c', 'generated_file.c', 'nginx_install.c', 'port_owner.c', 'process_age.c', 'program.c',
  'known_resolvers.c', 'systemd.c',
  dependencies: [io, meson.get_compiler('c').find_library('resolv')])
machine = declare_dependency(link_with: machine_lib, dependencies: [io])
