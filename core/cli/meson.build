# Everything is found at the start: nothing is looked up, nor its tables mapped, later.
hivemind_link = ['-Wl,-z,now']
if get_option('b_sanitize') != 'none'
  # At a fixed address: else each start relocates the 4 MiB in which UBSan describes its checks.
  hivemind_link += '-no-pie'
  # A second shared runtime takes a quarter of the time of a command.
  hivemind_link += meson.get_compiler('c').get_id() == 'gcc' ? ['-static-libubsan'] : []
endif

cli_files = files(
  'announce.c', 'prompt.c', 'backup_reader.c', 'propagation_output.c', 'check_config.c', 'node_client.c', 'command_line.c', 'complete.c', 'control.c', 'declared_services.c',
  'read_containers/container_services.c', 'read_containers/engine_client.c',
  'control_backup.c', 'control_recover.c', 'control_restore.c', 'dev.c', 'dev_nginx.c',
  'doctor/cluster.c', 'doctor/command.c', 'doctor/connection_probe.c', 'doctor/disk.c', 'doctor/dns.c', 'doctor/files.c', 'doctor/findings.c',
  'doctor/firewall.c', 'doctor/fixes.c', 'doctor/node_discovery.c', 'doctor/neighbours.c', 'doctor/local_endpoints.c', 'doctor/nginx.c', 'doctor/parent_zones.c',
  'doctor/backups.c', 'doctor/clock.c', 'doctor/process.c', 'doctor/services.c', 'doctor/network.c', 'emit.c', 'authorization_commands.c',
  'events.c', 'https.c', 'join.c', 'keygen.c', 'leave.c', 'module_loader.c', 'log.c', 'log_append.c', 'log_read.c', 'log_list.c', 'machine_daemons.c', 'main.c', 'metrics.c',
  'markdown.c', 'help_topics.c',
  'aliases.c', 'backup.c', 'names.c', 'node_conflicts.c', 'operations.c', 'problem_query.c', 'version.c',
  'common_options.c', 'services.c', 'node_paths.c', 'print.c', 'protocol.c', 'role.c', 'script_runner.c', 'module_commands.c', 'module_output.c',
  'run.c', 'run_checks.c', 'schema.c', 'settings_reader.c', 'init.c',
  'setup/service_readiness.c', 'setup/files_step.c', 'setup/cluster_departure.c', 'setup/nginx_step.c', 'setup/node_step.c', 'setup/node_keys_step.c', 'setup/plan.c', 'setup/forward_zones_step.c', 'setup/restore_step.c',
  'setup/setup.c', 'setup/summary.c', 'setup/config_generator.c', 'status.c', 'join_token.c')
# The program. Modules find the node's functions in it, so the floors below are in it as a whole.
hivemind = executable('hivemind', cli_files,
  include_directories: [root, public_headers],
  link_whole: [base_lib, wire_lib, engine_lib, log_lib, state_lib, show_lib, conf_lib, node_lib, io_lib],
  dependencies: [io, machine, show, meson.get_compiler('c').find_library('dl')],
  link_args: hivemind_link,
  export_dynamic: true, install: true)
