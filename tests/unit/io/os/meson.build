unit_tests += [
  ['command_runner', files('test_command_runner.c', '../../../../core/io/os/command_runner.c'), [base]],
  ['default_gateways', files('test_default_gateways.c'), [io]],
  ['io_net', files('test_io_net.c'), [io]],
  ['port_lookup', files('test_port_lookup.c'), [io]],
  ['thread_queue', files('test_thread_queue.c'), [io]],
]
