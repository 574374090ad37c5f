# The DNS and nginx checks are linked into this module, so that they also work where dns.so or nginx cannot be loaded.
compare_certificates = custom_target('compare_certificates', input: '../../ngx_hivemind/admin/compare_certificates.sh', output: 'compare_certificates.h',
  capture: true, command: [embed_file, '@INPUT@'])
module = {
  'sources': [compare_certificates] + files(
    'backups.c',
    'clock.c',
    'cluster.c',
    'command.c',
    'disk.c',
    'files.c',
    'findings.c',
    'firewall.c',
    'fixes.c',
    'local_endpoints.c',
    'neighbours.c',
    'network.c',
    'node_discovery.c',
    'process.c',
    'services.c',
    '../../dns_processor/admin/parent_zone_check.c',
    '../../dns_processor/admin/port_check.c',
    '../../dns_processor/admin/server_checks.c',
    '../../ngx_hivemind/admin/nginx_checks.c',
  ),
  'dependencies': [cluster_problems, setup_machine, jansson, sodium],
  'runs_in_node': false,
  'exports': ['commands'],
}
