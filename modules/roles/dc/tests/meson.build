unit_tests += [
  ['dc_requests', files('test_dc_requests.c'), [module_dependency['dc'], modules, node_cluster]],
  ['federation_list', files('test_federation_list.c'), [module_dependency['dc'], modules]],
]

simulations += {'dc': {
  'sources': files('simulation.c'),
  'dependencies': [module_dependency['dc']],
  'planted': files('planted.txt'),
  'seeds': {'federation': ['10', '120', '10000']},
  'runs': [
    ['dc_refused', ['--scenario', 'dc_refused'], 'sim'],
    ['dc_returns', ['--scenario', 'dc_returns'], 'sim'],
    # Two data centers force conflicting removals.
    ['dc_conflicting_removals', ['federation', '4973'], 'sim'],
    ['dc_add', ['--scenario', 'dc_add'], 'plain_simulations'],
  ],
}}
