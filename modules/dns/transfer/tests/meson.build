unit_tests += [
  ['dns_secondaries', files('test_dns_secondaries.c'), [dns]],
  ['dns_transfer', files('test_dns_transfer.c'), [dns_fixture]],
  ['dns_outgoing_transfers', files('test_dns_outgoing_transfers.c'), [dns_node]],
]
