http = declare_dependency(dependencies: [module_dependency['http'], show, io])

unit_tests += [
  ['http_limits', files('test_http_limits.c'), [http]],
  ['http_permissions', files('test_http_permissions.c'), [http]],
  ['http_routes', files('test_http_routes.c'), [http]],
  ['http_server', files('test_http_server.c'), [http]],
]

system_tests += [
  {'name': 'http', 'script': files('test_http.py')},
  {'name': 'http_events', 'script': files('test_http_events.py')},
  {'name': 'http_hostile', 'script': files('test_http_hostile.py')},
  {'name': 'http_types', 'script': files('test_http.py'), 'args': ['types'], 'suite': 'plain_full', 'timeout': 120},
  {'name': 'http_crowd', 'script': files('test_http_hostile.py'), 'args': ['test_crowd'], 'suite': 'full',
   'is_parallel': false, 'priority': -1, 'env': ['HIVEMIND_HTTP_STREAMS=10000']},
  {'name': 'page', 'script': files('test_page.py'), 'suite': 'plain'},
  {'name': 'page_accessibility', 'script': files('test_page.py'), 'args': ['accessibility'], 'suite': 'plain_full'},
]

fuzzers += [
  ['http_request', files('fuzz_http_request.c', 'no_extension.c'), [http]],
  ['http_server', files('fuzz_http_server.c', 'no_extension.c'), [http]],
]
