module = {
  'sources': files(
    'backup.c',
    'backup/archive_installer.c',
    'backup/archived_settings.c',
    'backup/machine_archive.c',
    'backup/machine_collector.c',
    'backup/machine_report.c',
    'backup/machine_restore.c',
    'backup/node_backup.c',
    'backup/tar_reader.c',
    'cluster_departure.c',
    'commands.c',
    'config_generator.c',
    'dev.c',
    'dev_nginx.c',
    'enroll_client.c',
    'files_step.c',
    'forget.c',
    'init.c',
    'join.c',
    'key_rotation/key_readers.c',
    'key_rotation/rotate_keys.c',
    'key_rotation/rotation_files.c',
    'key_rotation/rotation_peers.c',
    'keygen.c',
    'leave.c',
    'module_steps.c',
    'node_step.c',
    'restore_step.c',
    'role.c',
    'script_runner.c',
    'setup.c',
    'summary.c',
  ),
  'dependencies': [declare_dependency(link_with: module_libs['control']), cluster_problems, connection_probe,
    installer, machine_inspection, jansson, sodium],
  'runs_in_node': false,
  'exports': ['commands'],
}

install_data('backup.sh', 'role.sh', 'resolver.sh', rename: ['backup', 'role', 'resolver'], install_mode: 'rwxr-xr-x',
  install_dir: get_option('prefix') / 'lib/hivemind')
# The program in the build directory finds the scripts `backup` and `role`, too.
foreach script : ['backup', 'role']
  configure_file(input: script + '.sh', output: script, copy: true)
  layout += 'modules/lib/hivemind/@0@=../../modules/commands/setup/@0@'.format(script)
endforeach
