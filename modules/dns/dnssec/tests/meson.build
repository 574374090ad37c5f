unit_tests += [
  ['dnssec_rollover', files('test_dnssec_rollover.c'), [dns_fixture]],
]
