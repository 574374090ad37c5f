module = {
  'sources': files(
    'admin.c',
    'commands.c',
    'connections.c',
    'control_side.c',
    'failover.c',
    'holder.c',
    'network_interface.c',
    'requests.c',
    'vip_records.c',
    'vip_role.c',
  ),
  'dependencies': [jansson],
  'exports': ['admin', 'commands', 'control_hooks', 'http_routes'],
}
