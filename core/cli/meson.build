# Resolve all symbols at startup, so that no lookup has to map symbol tables later.
hivemind_link = ['-Wl,-z,now']
if get_option('b_sanitize') != 'none'
  # Link at a fixed address. Otherwise every start relocates 4 MiB of UBSan metadata.
  hivemind_link += '-no-pie'
  # A second shared runtime takes a quarter of the time of a command.
  hivemind_link += meson.get_compiler('c').get_id() == 'gcc' ? ['-static-libubsan'] : []
endif

cli_files = files(
  'admin_hooks.c',
  'aliases.c',
  'announce.c',
  'authorization_commands.c',
  'change_effect.c',
  'check_config.c',
  'command_line.c',
  'common_options.c',
  'completion.c',
  'declared_services.c',
  'deprecated_symbols.c',
  'emit.c',
  'error_watch.c',
  'event_cursor.c',
  'events.c',
  'health_wait.c',
  'help_topics.c',
  'join_token.c',
  'log.c',
  'log_append.c',
  'log_list.c',
  'log_read.c',
  'log_votes.c',
  'machine_daemons.c',
  'main.c',
  'markdown.c',
  'metrics.c',
  'module_commands.c',
  'module_loader.c',
  'module_output.c',
  'name_lists.c',
  'node_client.c',
  'node_conflicts.c',
  'node_paths.c',
  'operations.c',
  'printer.c',
  'prompt.c',
  'propagation_output.c',
  'protocol.c',
  'run.c',
  'schema.c',
  'service_watch.c',
  'services.c',
  'setting_warnings.c',
  'settings_reader.c',
  'status.c',
  'version.c',
)
# The program. Modules resolve the node's functions in the program, so the lower layers are linked whole.
hivemind = executable('hivemind', cli_files,
  include_directories: [root, public_headers],
  link_whole: [base_lib, crypto_lib, service_lib, wire_lib, push_lib, gossip_lib, effects_lib, log_lib, state_lib, show_lib, conf_lib, node_lib, io_lib, machine_lib],
  dependencies: [io, machine, show, meson.get_compiler('c').find_library('dl')],
  link_args: hivemind_link,
  export_dynamic: true, install: true)
