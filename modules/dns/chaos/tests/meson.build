system_tests += [
  {'name': 'dns_chaos', 'script': files('test_dns_chaos.py')},
]
