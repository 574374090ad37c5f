uv = dependency('libuv')
io_lib = static_library('hm_io',
  'ask_other_cluster.c', 'control_socket_server.c', 'control_socket_client.c', 'control_socket_path.c', 'daemon.c', 'datagram.c', 'open_data_directory.c',
  'disk.c', 'enroll_client.c', 'enroll_server.c', 'unix_group.c', 'held_port.c', 'join_routes.c', 'journald.c', 'kept_sockets.c',
  'key_file.c', 'token_file.c', 'logger.c', 'name_lookup.c', 'systemd_notify.c', 'choose_own_address.c', 'thread_posts.c', 'process.c', 'port_unreachable.c', 'follow_address.c', 'interface_addresses.c', 'command_runner.c',
  'socket.c', 'text_file.c', 'wait_for_address.c', 'peer_routes.c',
  'stream_in.c', 'stream_out.c', 'transport.c', 'descriptors_and_timers.c',
  dependencies: [node, conf, uv])
io = declare_dependency(link_with: io_lib, dependencies: [node, conf, uv])
