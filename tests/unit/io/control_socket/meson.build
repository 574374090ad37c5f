unit_tests += [
  ['control_socket', files('test_control_socket.c'), [io]],
]
