unit_tests += [
  ['dns_rates', files('test_dns_rates.c'), [dns]],
]

system_tests += [
  {'name': 'dns_rrl', 'script': files('test_dns_rrl.py')},
]
