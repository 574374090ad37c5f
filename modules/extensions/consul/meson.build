# The handlers call functions of role http. A module cannot see the symbols of another module, so this module links
# its own copy of the objects that it needs (see modules/roles/http/server/extension.h).
module = {
  'sources': files(
    'agent.c',
    'blocking.c',
    'boot_sessions.c',
    'catalog.c',
    'changes.c',
    'checks.c',
    'http_extension.c',
    'key_request.c',
    'keys.c',
    'machine_names.c',
    'records.c',
    'registration.c',
    'session_expiry.c',
  ),
  'dependencies': [declare_dependency(link_with: module_libs['http']), microhttpd, jansson, sodium, threads],
  'control_side': 'session_expiry.c',
  'runs_in_node': false,
  'exports': ['control_hooks', 'http_routes'],
}
