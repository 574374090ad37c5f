unit_tests += [
  ['show', files('test_show.c'), [output, wire_random]],
]
