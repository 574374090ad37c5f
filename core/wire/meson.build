sodium = dependency('libsodium', version: '>=1.0.18')
wire_lib = static_library('hm_wire', 'check_tag.c', 'consumer_record.c', 'dropped_settings.c', 'enroll_frames.c', 'fields.c', 'format_file.c', 'host_config.c', 'lost_check.c', 'message.c',
  'message_plain.c', 'message_printer.c', 'metrics_text.c', 'name_list.c', 'role_request.c', 'cluster_key.c', 'seal.c', 'peer_seal.c', 'peer_sessions.c', 'seal_stream.c', 'secret_requests.c', 'service_rules.c', 'site_settings.c', 'tags.c',
  'token_text.c', 'traffic_split.c', 'offline_token.c', 'node_key.c', 'root_key.c', 'signatures.c', 'signed_stream.c',
  'split_protocols.c',
  dependencies: [base, sodium])
wire = declare_dependency(link_with: wire_lib, dependencies: [base, sodium])

wire_lite_lib = static_library('hm_wire_lite',
  'cluster_key.c', 'message.c', 'node_key.c', 'root_key.c', 'seal.c',
  c_args: lite_args, include_directories: root, dependencies: sodium.partial_dependency(compile_args: true))
