unit_tests += [
  ['neighbor_table', files('test_neighbor_table.c'), [module_dependency['doctor'], io]],
  ['pause_history', files('test_pause_history.c'), [module_dependency['doctor'], io]],
]
