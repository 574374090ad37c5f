# Role http. What is below its module glue is one static library, for its tests, too.
microhttpd = dependency('libmicrohttpd')
http_deps = [microhttpd, jansson, sodium, threads]

page_bytes = custom_target('page_bytes', input: 'page/index.html', output: 'page_bytes.h', capture: true,
  command: [find_program('embed.py'), '@INPUT@'])

http_lib = static_library('hm_http', page_bytes,
  '../../dns_processor/wire/messages.c',
  'authorization.c',
  'consul_blocking.c',
  'request_context.c',
  'announce.c',
  'checks.c',
  'consul_catalog.c',
  'consul_agent.c',
  'consul_changes.c',
  'consul_checks.c',
  'consul_keys.c',
  'consul_key_request.c',
  'route_documentation.c',
  'events.c',
  'event_stream.c',
  'json_tokens.c',
  'machine_names.c',
  'metrics.c',
  'operations.c',
  'node_status.c',
  'problems.c',
  'status_page.c',
  'consul_registration.c',
  'permissions.c',
  'router.c',
  'server.c',
  'settings.c',
  'store.c',
  'answer_cache.c',
  'route_table.c',
  'request_target.c',
  'zones.c',
  include_directories: [root, public_headers], dependencies: module_headers + http_deps)

http_so = shared_module('http',
  'http_command.c',
  'listen.c',
  'http_role.c',
  'all_routes.c',
  name_prefix: '',
  link_args: module_link + ['-Wl,--defsym=hm_module=hm_http_module', '-Wl,--defsym=hm_commands=hm_http_commands'], link_with: http_lib,
  dependencies: module_headers + http_deps, include_directories: [root, public_headers],
  install: true, install_dir: modules_dir)
http = declare_dependency(link_with: http_lib, include_directories: [root, public_headers],
  dependencies: [wire, conf, show, io] + http_deps)
