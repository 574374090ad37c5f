module = {
  'sources': files(
    'backup_restore/backup_reader.c',
    'backup_restore/control_backup.c',
    'backup_restore/control_recovery.c',
    'backup_restore/control_restore.c',
    'backup_restore/locked_directory.c',
    'backup_restore/stopped_rejoin.c',
    'commands.c',
    'control_role.c',
    'control_settings.c',
    'departure_listing.c',
    'notice_collector.c',
    'short_lived_tokens.c',
    'upgrade_command.c',
  ),
  'dependencies': [connection_probe, jansson, site_requests, sodium],
  'exports': ['commands'],
}
