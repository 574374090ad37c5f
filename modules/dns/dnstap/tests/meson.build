unit_tests += [
  ['frame_stream', files('test_frame_stream.c'), [dns]],
]

system_tests += [
  {'name': 'dnstap', 'script': files('test_dnstap.py')},
]
