system_tests += [
  {'name': 'dns_query_log', 'script': files('test_dns_query_log.py')},
]
