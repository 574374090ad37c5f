unit_tests += [
  ['dns_export', files('test_dns_export.c'), [dns_node]],
]
