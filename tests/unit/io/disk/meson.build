unit_tests += [
  ['io_disk', files('test_io_disk.c'), [io]],
]
