http = declare_dependency(dependencies: [module_dependency['http'], output, io])

unit_tests += [
  ['http_limits', files('test_http_limits.c'), [http]],
  ['http_permissions', files('test_http_permissions.c'), [http]],
  ['http_routes', files('test_http_routes.c'), [http]],
  ['http_server', files('test_http_server.c'), [http]],
  ['page_states', files('test_page_states.c', '../../../commands/nginx/certificate_problems.c'), [http]],
]

fuzzers += [
  ['http_request', files('fuzz_http_request.c', 'no_extension.c'), [http]],
  ['http_server', files('fuzz_http_server.c', 'no_extension.c'), [http]],
]
