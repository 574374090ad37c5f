# The module loads nghttp2 on first use, and only the static program links it.
nghttp2_headers = dependency('libnghttp2', version: '>=1.43').partial_dependency(compile_args: true, includes: true)
module = {
  'sources': files(
    'announce_requests.c',
    'announcement_store.c',
    'check.c',
    'check_command.c',
    'check_grpc.c',
    'check_http.c',
    'check_probe.c',
    'check_state_cache.c',
    'check_tls.c',
    'drained_services.c',
    'extension.c',
    'gated_services.c',
    'grpc_health.c',
    'health_waits.c',
    'host_role.c',
    'lost_instances.c',
    'port_scanner.c',
    'run_checks.c',
    'services.c',
    'settings.c',
  ),
  'dependencies': [nghttp2_headers],
  'static_link_args': ['-lnghttp2'],
  'exports': ['commands'],
}
