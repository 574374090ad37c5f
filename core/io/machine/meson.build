# Access to the machine's programs, units, ports and files, for commands.
machine_lib = static_library('hm_machine',
  'generated_file.c',
  'http_probe.c',
  'port_owner.c',
  'program.c',
  'systemd.c',
  dependencies: [io])
machine = declare_dependency(link_with: machine_lib, dependencies: [io])
