unit_tests += [
  ['availability', files('test_availability.c'), [service]],
  ['name_list', files('test_name_list.c'), [crypto]],
]
