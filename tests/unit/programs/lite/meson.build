unit_tests += [
  ['lite_lease', files('test_lite_lease.c', '../../../../core/programs/lite/lease.c'), [push]],
]
