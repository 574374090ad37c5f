# What the setup steps of all modules share: the plan, generated files, node keys, and the wait for services.
installer_lib = static_library('hm_installer',
  'block_conversion.c',
  'data_files.c',
  'nginx_generator.c',
  'nginx_listeners.c',
  'node_keys.c',
  'plan.c',
  'role_secrets.c',
  'service_readiness.c',
  'step_actions.c',
  c_args: section_args, dependencies: module_headers + [jansson, sodium])
installer = declare_dependency(link_with: installer_lib, dependencies: [definitions, machine_inspection, jansson, sodium])
