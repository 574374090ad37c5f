unit_tests += [
  ['module_autoscaler', [files('test_module_autoscaler.c'), module_fixture], [module_dependency['autoscaler'], modules]],
]
