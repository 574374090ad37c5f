plugin = {
  'sources': files(
    'axfr_client.c',
    'axfr_over_tcp.c',
    'key_references.c',
    'primaries.c',
    'received_zone.c',
    'secondary_zone_files.c',
    'secondary_zones.c',
    'transfer_command.c',
    'zone_refresh.c',
  ),
}
