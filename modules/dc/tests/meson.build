unit_tests += [
  ['federation_list', files('test_federation_list.c'), [module_dependency['dc'], modules]],
]

system_tests += [
  {'name': 'federation', 'script': files('test_federation.py'), 'priority': 1},
  {'name': 'federation_https', 'script': files('test_federation_https.py'), 'suite': 'plain'},
]
