unit_tests += [
  ['dns_rates', files('test_dns_rates.c'), [dns]],
]
