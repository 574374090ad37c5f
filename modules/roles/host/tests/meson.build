unit_tests += [
  ['check_grpc', files('test_check_grpc.c'), [modules]],
  ['check_http', files('test_check_http.c'), [modules]],
  ['module_host', [files('test_module_host.c'), module_fixture], [modules]],
  ['module_host_checks', [files('test_module_host_checks.c'), module_fixture], [modules]],
]

fuzzers += [['grpc', files('fuzz_grpc.c'), []], ['http', files('fuzz_http.c'), []]]
