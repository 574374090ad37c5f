system_tests += [
  {'name': 'dns_keys', 'script': files('test_dns_keys.py')},
]
