# Reading and restoring a backup, which the setup module uses, too.
control_restore_lib = static_library('hm_control_restore', 'backup_reader.c', 'control_restore.c',
  dependencies: module_headers + [connection_probe, jansson, sodium])
control_restore = declare_dependency(link_with: control_restore_lib, dependencies: connection_probe)

module = {
  'sources': files('commands.c', 'control_backup.c', 'control_recovery.c', 'control_settings.c'),
  'dependencies': [control_restore, jansson, sodium],
  'exports': ['commands'],
  'static_link_args': [control_restore_lib, connection_probe_lib],
}
