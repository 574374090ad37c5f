# What the setup steps of all modules share: the plan, generated files, node keys, and the wait for services.
move_directory = custom_target('move_directory', input: 'move_directory.sh', output: 'move_directory.h',
  capture: true, command: [embed_file, '@INPUT@'])
installer_lib = static_library('hm_installer', move_directory,
  'nginx_generator.c',
  'nginx_listeners.c',
  'node_keys.c',
  'plan.c',
  'service_readiness.c',
  'step_actions.c',
  c_args: section_args, dependencies: module_headers + [jansson, sodium])
installer = declare_dependency(link_with: installer_lib, dependencies: [machine_inspection, jansson, sodium])
