unit_tests += [
  ['peer_seal', files('test_peer_seal.c'), [crypto]],
  ['seal', files('test_seal.c'), [crypto]],
  ['token', files('test_token.c'), [crypto]],
  ['wire_vectors', files('test_wire_vectors.c'), [io, wire_vectors]],
]
