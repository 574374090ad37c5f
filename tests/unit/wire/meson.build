unit_tests += [
  ['metrics', files('test_metrics.c'), [wire]],
  ['name_list', files('test_name_list.c'), [wire]],
  ['peer_seal', files('test_peer_seal.c'), [wire]],
  ['seal', files('test_seal.c'), [wire]],
  ['token', files('test_token.c'), [wire]],
  ['wire', files('test_wire.c'), [wire_random]],
  ['wire_vectors', files('test_wire_vectors.c'), [io, wire_vectors]],
]
