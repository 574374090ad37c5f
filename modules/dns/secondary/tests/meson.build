unit_tests += [
  ['dns_received', files('test_dns_received.c'), [dns, ldns]],
  ['dns_primaries', files('test_dns_primaries.c'), [dns_node]],
]

fuzzers += [['axfr', files('fuzz_axfr.c'), []]]
