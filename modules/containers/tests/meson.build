unit_tests += [
  ['container_announcements', [files('test_container_announcements.c', '../announcements.c'), module_fixture],
   [modules]],
]

system_tests += [
  {'name': 'containers', 'script': files('test_containers.py')},
]

if nginx_module
  system_tests += [
    {'name': 'container_engines_full', 'script': files('test_container_engines.py'), 'suite': 'plain_full',
     'timeout': 2400, 'is_parallel': false},
  ]
endif
