module = {
  'sources': files(
    'backup_reader.c',
    'commands.c',
    'control_backup.c',
    'control_recovery.c',
    'control_restore.c',
    'control_role.c',
    'control_settings.c',
    'nginx_fanout.c',
    'setting_review.c',
    'shared_ports.c',
    'split_command.c',
    'split_requests.c',
  ),
  'dependencies': [connection_probe, jansson, sodium],
  'exports': ['commands'],
}
