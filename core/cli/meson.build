# Everything is found at the start: nothing is looked up, nor its tables mapped, later.
hivemind_link = ['-Wl,-z,now']
if get_option('b_sanitize') != 'none'
  # At a fixed address: else each start relocates the 4 MiB in which UBSan describes its checks.
  hivemind_link += '-no-pie'
  # A second shared runtime takes a quarter of the time of a command.
  hivemind_link += meson.get_compiler('c').get_id() == 'gcc' ? ['-static-libubsan'] : []
endif

cli_files = files(
  'announce.c', 'ask_person.c', 'read_backup.c', 'print_serving_report.c', 'check_config.c', 'ask_node.c', 'command_line.c', 'complete.c', 'control.c', 'declared_services.c',
  'read_containers/container_services.c', 'read_containers/ask_container_engine.c',
  'control_backup.c', 'control_recover.c', 'control_restore.c', 'dev.c', 'dev_nginx.c',
  'doctor/cluster.c', 'doctor/command.c', 'doctor/test_connection.c', 'doctor/disk.c', 'doctor/dns.c', 'doctor/files.c', 'doctor/findings.c',
  'doctor/firewall.c', 'doctor/fixes.c', 'doctor/find_node.c', 'doctor/neighbours.c', 'doctor/own_addresses_and_ports.c', 'doctor/nginx.c', 'doctor/parent_zones.c',
  'doctor/backups.c', 'doctor/clock.c', 'doctor/process.c', 'doctor/services.c', 'doctor/network.c', 'emit.c', 'keys_of_nodes.c',
  'events.c', 'https.c', 'join.c', 'keygen.c', 'leave.c', 'module_loader.c', 'log.c', 'log_append.c', 'log_read.c', 'log_list.c', 'machine_daemons.c', 'main.c', 'metrics.c',
  'markdown.c', 'help_topics.c',
  'aliases.c', 'backup.c', 'names.c', 'node_conflicts.c', 'operations.c', 'problem_query.c', 'version.c',
  'common_options.c', 'services.c', 'node_place.c', 'print.c', 'protocol.c', 'role.c', 'run_script.c', 'module_commands.c', 'module_output.c',
  'run.c', 'run_checks.c', 'schema.c', 'read_settings.c', 'init.c',
  'setup/services_ready.c', 'setup/files_step.c', 'setup/leave_old_cluster.c', 'setup/nginx_step.c', 'setup/node_step.c', 'setup/node_keys_step.c', 'setup/choose_settings.c', 'setup/forward_zones_step.c', 'setup/restore_step.c',
  'setup/setup.c', 'setup/print_result.c', 'setup/node_and_nginx_config.c', 'status.c', 'join_token.c')
# The program. Modules find the node's functions in it, so the floors below are in it as a whole.
hivemind = executable('hivemind', cli_files,
  include_directories: [root, public_headers],
  link_whole: [base_lib, wire_lib, engine_lib, log_lib, state_lib, show_lib, conf_lib, node_lib, io_lib],
  dependencies: [io, machine, show, meson.get_compiler('c').find_library('dl')],
  link_args: hivemind_link,
  export_dynamic: true, install: true)
