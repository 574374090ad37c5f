system_tests += [
  {'name': 'consul', 'script': files('test_consul.py')},
  {'name': 'consul_npm', 'script': files('test_consul.py'), 'args': ['npm'], 'suite': 'plain_full', 'timeout': 120},
]
