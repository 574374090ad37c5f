# The module loads nghttp2 on first use, and only the static program links it.
nghttp2_headers = dependency('libnghttp2', version: '>=1.43').partial_dependency(compile_args: true, includes: true)
module = {
  'sources': files(
    'announce_requests.c',
    'announcement_store.c',
    'drained_services.c',
    'extension.c',
    'health_checks/check.c',
    'health_checks/check_command.c',
    'health_checks/check_grpc.c',
    'health_checks/check_http.c',
    'health_checks/check_probe.c',
    'health_checks/check_state_cache.c',
    'health_checks/check_tls.c',
    'health_checks/grpc_health.c',
    'health_checks/port_scanner.c',
    'health_checks/run_checks.c',
    'health_waits.c',
    'host_role.c',
    'port_history_file.c',
    'port_tracker.c',
    'services.c',
    'settings.c',
  ),
  'dependencies': [nghttp2_headers],
  'static_link_args': ['-lnghttp2'],
  'exports': ['commands'],
}
