system_tests += [
  {'name': 'dns_acl', 'script': files('test_dns_acl.py')},
]
