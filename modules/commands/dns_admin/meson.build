# This code is not in dns.so, because it must also work on machines that lack the libraries of the DNS server.
module = {
  'sources': files(
    'admin.c',
    'forwarding_step.c',
    'parent_zone_check.c',
    'port_check.c',
    'server_checks.c',
    'server_selection.c',
  ),
  'dependencies': [diagnosis, installer, machine_inspection, jansson, sodium],
  'runs_in_node': false,
  'exports': ['admin'],
}
