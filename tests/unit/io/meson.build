unit_tests += [
  ['address_selection', files('test_address_selection.c'), [io]],
  ['command_runner', files('test_command_runner.c', '../../../core/io/command_runner.c'), [base]],
  ['control_socket', files('test_control_socket.c'), [io]],
  ['enrollment', files('test_enrollment.c'), [module_dependency['setup'], io]],
  ['io_disk', files('test_io_disk.c'), [io]],
  ['io_net', files('test_io_net.c'), [io]],
  ['logger', files('test_logger.c'), [io]],
  ['thread_queue', files('test_thread_queue.c'), [io]],
  ['transport', files('test_transport.c'), [io]],
  ['transport_limits', files('test_transport_limits.c'), [io]],
  ['transport_receivers', files('test_transport_receivers.c'), [io]],
  ['transport_signed', files('test_transport_signed.c'), [io]],
]
