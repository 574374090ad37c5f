unit_tests += [
  ['dns_updates', files('test_dns_updates.c'), [dns_node]],
]

system_tests += [
  {'name': 'dns_updates', 'script': files('test_dns_updates.py')},
]

fuzzers += [['update', files('fuzz_update.c'), []]]
