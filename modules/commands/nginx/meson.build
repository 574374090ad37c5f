# This code is not in nginx's package, because it must also work on machines without nginx.
module = {
  'sources': files(
    'admin.c',
    'certificate_problems.c',
    'commands.c',
    'control_side.c',
    'exposure_check.c',
    'http_routes.c',
    'login_check.c',
    'nginx_checks.c',
    'nginx_step.c',
    'proxy_check.c',
    'worker_usage.c',
  ),
  'dependencies': [diagnosis, installer, machine_inspection, jansson, sodium],
  'runs_in_node': false,
  'exports': ['admin', 'commands', 'control_hooks', 'http_routes'],
}
