hivemind_link = ['-pie']
if get_option('b_sanitize') != 'none'
  # Link at a fixed address. Otherwise every start relocates 4 MiB of UBSan metadata.
  hivemind_link = ['-no-pie']
  # A second shared runtime takes a quarter of the time of a command.
  hivemind_link += meson.get_compiler('c').get_id() == 'gcc' ? ['-static-libubsan'] : []
endif

subdir('output')
subdir('local_system')
subdir('probes')
subdir('problems')

cli_files_without_main = files(
  'commands/aliases.c',
  'commands/authorization/authorization_commands.c',
  'commands/authorization/join_token.c',
  'commands/authorization/log_votes.c',
  'commands/authorization/name_lists.c',
  'commands/check_config.c',
  'commands/events/emit.c',
  'commands/events/error_watch.c',
  'commands/events/event_cursor.c',
  'commands/events/event_delivery.c',
  'commands/events/events.c',
  'commands/events/outage_watch.c',
  'commands/events/problem_levels.c',
  'commands/events/problem_watch.c',
  'commands/events/recovery_watch.c',
  'commands/logs/log.c',
  'commands/logs/log_append.c',
  'commands/logs/log_list.c',
  'commands/logs/log_read.c',
  'commands/metrics.c',
  'commands/operations.c',
  'commands/protocol.c',
  'commands/run.c',
  'commands/schema.c',
  'commands/services/announce.c',
  'commands/services/block_options.c',
  'commands/services/change_effect.c',
  'commands/services/declared_services.c',
  'commands/services/drain_wait.c',
  'commands/services/health_wait.c',
  'commands/services/named_drains.c',
  'commands/services/propagation_output.c',
  'commands/services/services.c',
  'commands/services/setting_warnings.c',
  'commands/status.c',
  'commands/version.c',
  'framework/command_line.c',
  'framework/common_options.c',
  'framework/completion.c',
  'framework/help_topics.c',
  'framework/machine_daemons.c',
  'framework/markdown.c',
  'framework/node_client.c',
  'framework/node_conflicts.c',
  'framework/node_paths.c',
  'framework/plugin_loading/admin_hooks.c',
  'framework/plugin_loading/module_commands.c',
  'framework/plugin_loading/filter_schema.c',
  'framework/plugin_loading/module_loader.c',
  'framework/plugin_loading/module_output.c',
  'framework/printer.c',
  'framework/prompt.c',
  'framework/machine_history.c',
  'framework/reply_printer.c',
  'framework/reviews.c',
  'framework/settings_reader.c',
)
cli_files = cli_files_without_main + files('main.c')
# The program. Modules resolve the node's functions in the program, so the lower layers are linked whole.
hivemind = executable('hivemind', cli_files,
  include_directories: [root, public_headers],
  link_whole: [base_lib, crypto_lib, service_lib, wire_lib, push_lib, gossip_lib, effects_lib, log_lib, state_lib, output_lib, conf_lib, node_lib, io_lib, machine_lib],
  dependencies: [cluster_problems, io, machine, output, meson.get_compiler('c').find_library('dl')],
  link_args: hivemind_link,
  export_dynamic: true, install: true)
