system_tests += [
  {'name': 'manual', 'script': files('test_manual.py')},
  {'name': 'unprivileged_user', 'script': files('test_unprivileged_user.py')},
  # Has sockets in /run/hivemind, where other tests look for nodes.
  {'name': 'cli', 'script': files('test_cli.py'), 'is_parallel': false, 'priority': -1},
  # Needs the nginx module, which a build with sanitizers lacks.
  {'name': 'dev', 'script': files('test_cli.py'), 'args': ['test_dev'], 'suite': 'plain', 'timeout': 120},
  {'name': 'website', 'script': files('test_website.py'), 'suite': 'plain', 'timeout': 180, 'depends': manual},
]

if nginx_module
  system_tests += [
    {'name': 'doctor', 'script': files('test_doctor.py'), 'suite': 'plain', 'timeout': 400, 'args': ['test_other_users',
     'test_notes', 'test_dev', 'test_without_a_node', 'test_empty_key']},
    {'name': 'doctor_full', 'script': files('test_doctor.py'), 'suite': 'plain_full', 'timeout': 2400,
     'is_parallel': false, 'args': ['test_faults', 'test_two', 'test_without_a_control_plane']},
    {'name': 'renamed', 'script': files('test_renamed.py'), 'suite': 'plain', 'timeout': 400},
  ]
endif
