unit_tests += [
  ['availability', files('test_availability.c'), [service]],
]
