module = {
  'sources': files(
    'announce_requests.c',
    'announcement_store.c',
    'check.c',
    'check_command.c',
    'check_http.c',
    'check_probe.c',
    'check_state_cache.c',
    'check_tls.c',
    'drained_services.c',
    'extension.c',
    'host_role.c',
    'run_checks.c',
    'services.c',
    'settings.c',
  ),
  'exports': ['commands'],
}
