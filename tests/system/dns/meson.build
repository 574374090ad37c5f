system_tests += [
  {'name': 'cold_start', 'script': files('test_cold_start.py')},
  {'name': 'dns', 'script': files('test_dns.py')},
  {'name': 'dns_cuts', 'script': files('test_dns_cuts.py')},
  {'name': 'dns_discovery', 'script': files('test_dns_discovery.py')},
  {'name': 'dns_filters', 'script': files('test_dns_filters.py')},
  {'name': 'dns_hostile', 'script': files('test_dns_hostile.py')},
  {'name': 'dns_records', 'script': files('test_dns_records.py')},
  {'name': 'forward', 'script': files('test_forward.py')},
  {'name': 'query_cost', 'script': files('test_query_cost.py'), 'suite': 'plain_full', 'timeout': 1200},
  # Measures how long the node's thread computes.
  {'name': 'dns_large', 'script': files('test_dns_large.py'), 'suite': 'plain', 'timeout': 400, 'is_parallel': false,
   'priority': -1},
  {'name': 'resolved', 'script': files('test_resolved.py'), 'args': [meson.project_build_root() / 'debian'],
   'timeout': 120},
]
