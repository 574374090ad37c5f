plugin = {
  'sources': files('hosts_backend.c', 'hosts_table.c'),
  'is_loadable': true,
}
