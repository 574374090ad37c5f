unit_tests += [
  ['dns_zone_file', files('test_dns_zone_file.c'), [dns, ldns]],
  ['dns_file_sources', files('test_dns_file_sources.c'), [dns_node]],
]

fuzzers += [['zone_file', files('fuzz_zone_file.c'), []]]
