unit_tests += [
  ['dns_updates', files('test_dns_updates.c'), [dns_node]],
]

fuzzers += [['update', files('fuzz_update.c'), []]]
