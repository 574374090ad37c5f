system_tests += [
  {'name': 'abi', 'script': files('test_abi.py'), 'suite': 'plain', 'timeout': 120},
  {'name': 'admin_hooks', 'script': files('test_admin_hooks.py'), 'suite': 'plain', 'timeout': 120},
  {'name': 'setup_steps', 'script': files('test_setup_steps.py'), 'suite': 'plain', 'timeout': 400},
  {'name': 'modules', 'script': files('test_modules.py'), 'suite': 'plain', 'timeout': 120},
  {'name': 'plugin_mistakes', 'script': files('test_plugin_mistakes.py'), 'suite': 'plain', 'timeout': 120},
  {'name': 'public_api', 'script': files('test_public_api.py'), 'suite': 'unit', 'timeout': 120,
   'args': ['test_plugins_use_only_the_public_api', 'test_private_uses_are_detected']},
  # Needs g++, which the quick tier does not install.
  {'name': 'cpp_headers', 'script': files('test_public_api.py'), 'suite': 'plain', 'timeout': 120,
   'args': ['test_headers_compile_as_cpp']},
  {'name': 'deletion', 'script': files('test_deletion.py'), 'suite': 'plain_full', 'timeout': 3600, 'is_parallel': false,
   'priority': -1},
  {'name': 'dns_deletion', 'script': files('test_dns_deletion.py'), 'suite': 'plain_full', 'timeout': 3600,
   'is_parallel': false, 'priority': -1},
  {'name': 'tutorial', 'script': files('test_tutorial.py'), 'suite': 'plain', 'timeout': 120},
]
