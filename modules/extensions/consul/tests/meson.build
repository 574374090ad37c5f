consul = declare_dependency(dependencies: [module_dependency['consul'], module_dependency['http'], node, output, io])

unit_tests += [
  ['consul_requests', files('test_consul_requests.c'), [consul]],
]

fuzzers += [
  ['consul_registration', files('fuzz_consul_registration.c'), [consul]],
  ['consul_request', files('../../../roles/http/tests/fuzz_http_request.c', 'fuzzed_extension.c'), [consul]],
  ['consul_server', files('../../../roles/http/tests/fuzz_http_server.c', 'fuzzed_extension.c'), [consul]],
]
