module = {
  'sources': files('admin.c', 'announcements.c', 'container_services.c', 'engine_client.c'),
  'dependencies': [jansson],
  'runs_in_node': false,
  'exports': ['admin', 'commands', 'host_extension'],
}

configure_file(input: 'hivemind-containers.service.in', output: 'hivemind-containers.service',
  configuration: {'bindir': get_option('prefix') / get_option('bindir')},
  install: true, install_dir: get_option('prefix') / 'lib/systemd/system')
