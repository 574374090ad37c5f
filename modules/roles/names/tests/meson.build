unit_tests += [
  ['names_columns', files('test_names_columns.c'), [module_dependency['names'], output]],
  ['names', files('test_names.c'), [module_dependency['names'], modules]],
]

bench_programs += [['names_cost', files('bench/names_cost.c'), [module_dependency['names'], modules]]]

simulations += {'names': {
  'sources': files('simulation.c'),
  'dependencies': [module_dependency['names']],
  'seeds': {'names': ['3', '15', '200']},
  'runs': [
    # A removed DNS server has only hosts as neighbors, which it does not trust.
    ['removed_dns', ['names', '1022'], 'sim'],
  ],
}}
