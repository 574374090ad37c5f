module = {
  'sources': files('hosts_backend.c', 'hosts_table.c'),
  'exports': ['dns_filter'],
  'runs_in_node': false,
}
