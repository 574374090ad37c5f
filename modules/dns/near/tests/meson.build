unit_tests += [
  ['dns_near', files('test_dns_near.c'), [dns]],
]
