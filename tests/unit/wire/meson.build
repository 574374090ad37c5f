unit_tests += [
  ['metrics', files('test_metrics.c'), [wire]],
  ['wire', files('test_wire.c'), [wire_random]],
]
