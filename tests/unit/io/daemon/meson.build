unit_tests += [
  ['address_selection', files('test_address_selection.c'), [io]],
  ['logger', files('test_logger.c'), [io]],
]
