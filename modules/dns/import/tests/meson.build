unit_tests += [
  ['dns_export', files('test_dns_export.c'), [dns_node]],
]

system_tests += [
  {'name': 'dns_import', 'script': files('test_dns_import.py')},
]
