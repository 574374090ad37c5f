system_tests += [
  {'name': 'dns_nsid', 'script': files('test_dns_nsid.py')},
]
