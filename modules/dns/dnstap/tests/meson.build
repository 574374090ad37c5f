unit_tests += [
  ['frame_stream', files('test_frame_stream.c'), [dns]],
]
