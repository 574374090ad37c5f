consul = declare_dependency(dependencies: [module_dependency['consul'], module_dependency['http'], node, show, io])

unit_tests += [
  ['consul_requests', files('test_consul_requests.c'), [consul]],
]

system_tests += [
  {'name': 'consul', 'script': files('test_consul.py')},
  {'name': 'consul_forged_records', 'script': files('test_consul_forged_records.py')},
  {'name': 'consul_missing', 'script': files('test_consul_missing.py')},
  {'name': 'consul_npm', 'script': files('test_consul.py'), 'args': ['npm'], 'suite': 'plain_full', 'timeout': 120},
]

fuzzers += [
  ['consul_registration', files('fuzz_consul_registration.c'), [consul]],
  ['consul_request', files('../../http/tests/fuzz_http_request.c', 'fuzzed_extension.c'), [consul]],
  ['consul_server', files('../../http/tests/fuzz_http_server.c', 'fuzzed_extension.c'), [consul]],
]
