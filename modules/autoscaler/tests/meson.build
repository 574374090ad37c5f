unit_tests += [
  ['module_autoscaler', [files('test_module_autoscaler.c'), module_fixture], [module_dependency['autoscaler'], modules]],
]

system_tests += [
  {'name': 'autoscaler', 'script': files('test_autoscaler.py'), 'args': ['test_least'], 'timeout': 120},
  # The load must be high, then low, for a minute.
  {'name': 'autoscaler_load', 'script': files('test_autoscaler.py'), 'args': ['test_load'], 'suite': 'full',
   'timeout': 300},
]
