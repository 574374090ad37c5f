module = {
  'sources': files(
    'commands.c',
    'control_side.c',
    'dc_record.c',
    'dc_requests.c',
    'dc_role.c',
    'failover.c',
    'federation_list.c',
    'gip_requests.c',
    'offers.c',
    'peer_client.c',
    'peer_server.c',
  ),
  'dependencies': [jansson],
  'exports': ['commands', 'control_hooks', 'http_routes'],
}
