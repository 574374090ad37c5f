# The test stores TSIG keys.
if 'tsig' in dns_plugins
  unit_tests += [['dns_keys', files('test_dns_keys.c'), [dns_node, wire_vectors]]]
endif
