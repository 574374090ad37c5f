# Inspection of the machine's resolver and nginx, which the doctor uses, too.
resolv = meson.get_compiler('c').find_library('resolv')
search_nginx_config = custom_target('search_nginx_config', input: 'machine/search_nginx_config.sh', output: 'search_nginx_config.h',
  capture: true, command: [embed_file, '@INPUT@'])
setup_machine_lib = static_library('hm_setup_machine', search_nginx_config,
  'machine/dns_probe.c',
  'machine/known_resolvers.c',
  'machine/nginx_install.c',
  'machine/process_age.c',
  dependencies: module_headers + [resolv])
setup_machine = declare_dependency(link_with: setup_machine_lib, dependencies: resolv)

move_directory = custom_target('move_directory', input: 'move_directory.sh', output: 'move_directory.h',
  capture: true, command: [embed_file, '@INPUT@'])
module = {
  'sources': [move_directory] + files(
    'backup.c',
    'cluster_departure.c',
    'commands.c',
    'config_generator.c',
    'dev.c',
    'dev_nginx.c',
    'enroll_client.c',
    'files_step.c',
    'init.c',
    'join.c',
    'keygen.c',
    'leave.c',
    'module_steps.c',
    'node_keys_step.c',
    'node_step.c',
    'plan.c',
    'restore_step.c',
    'role.c',
    'script_runner.c',
    'service_readiness.c',
    'setup.c',
    'summary.c',
    '../../modules/dns_admin/forwarding_step.c',
    '../../modules/dns_admin/server_selection.c',
    '../../modules/nginx/nginx_step.c',
  ),
  'dependencies': [cluster_problems, control_restore, setup_machine, jansson, sodium],
  'runs_in_node': false,
  'exports': ['commands'],
  'static_link_args': [setup_machine_lib],
}

install_data('backup.sh', 'role.sh', 'resolver.sh', rename: ['backup', 'role', 'resolver'], install_mode: 'rwxr-xr-x',
  install_dir: get_option('prefix') / 'lib/hivemind')
# The program in the build directory finds the scripts `backup` and `role`, too.
foreach script : ['backup', 'role']
  configure_file(input: script + '.sh', output: script, copy: true)
  layout += 'core/lib/hivemind/@0@=../../modules/setup/@0@'.format(script)
endforeach
