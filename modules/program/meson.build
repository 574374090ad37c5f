hivemind_link = ['-pie']
if get_option('b_sanitize') != 'none'
  # Link at a fixed address. Otherwise every start relocates 4 MiB of UBSan metadata.
  hivemind_link = ['-no-pie']
  # A second shared runtime takes a quarter of the time of a command.
  hivemind_link += meson.get_compiler('c').get_id() == 'gcc' ? ['-static-libubsan'] : []
endif

# Modules resolve their functions in the program, so these libraries are linked whole.
program_libs = [base_lib, crypto_lib, service_lib, site_rules_lib, wire_lib, push_lib, gossip_lib, effects_lib, log_lib, state_lib,
  conf_lib, node_lib, io_lib, machine_lib, plugin_loading_lib, plugin_output_lib, command_line_lib, output_lib, instance_changes_lib,
  command_client_lib] + linked_commands
program_deps = [cluster_problems, command_client, instance_changes]
hivemind = executable('hivemind', 'main.c',
  include_directories: [root, public_headers],
  link_whole: program_libs,
  dependencies: program_deps,
  link_args: hivemind_link,
  export_dynamic: true, install: true)

if get_option('b_sanitize') == 'none' and not get_option('fuzz')
  subdir('static')
endif
