unit_tests += [
  ['module_vip', [files('test_module_vip.c', '../control_side.c'), module_fixture], [module_dependency['vip'], modules]],
]
