unit_tests += [
  ['legacy_phrases', files('test_legacy_phrases.c'), [wire]],
  ['member_states', files('test_member_states.c'), [wire]],
  ['metrics', files('test_metrics.c'), [wire]],
  ['wire', files('test_wire.c'), [wire_random]],
]
