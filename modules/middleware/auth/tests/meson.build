unit_tests += [
  ['module_auth', [files('test_module_auth.c'), module_fixture], [modules]],
]
