unit_tests += [
  ['names', files('test_names.c'), [module_dependency['names'], modules]],
]

system_tests += [
  {'name': 'names', 'script': files('test_names.py')},
]

bench_programs += [['names_cost', files('bench/names_cost.c'), [module_dependency['names'], modules]]]
