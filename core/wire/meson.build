sodium = dependency('libsodium', version: '>=1.0.18')
wire_sources = files(
  'consumer_record.c',
  'feature.c',
  'fields.c',
  'legacy_phrases.c',
  'member_states.c',
  'message.c',
  'message_plain.c',
  'message_printer.c',
  'metrics_text.c',
  'node_conditions.c',
  'notice.c',
  'role_request.c',
  'secret_requests.c',
  'service_refusals.c',
)
wire_lib = static_library('hm_wire', wire_sources, dependencies: [base, sodium])
wire = declare_dependency(link_with: wire_lib, dependencies: [base, sodium])

wire_lite_lib = static_library('hm_wire_lite', 'message.c',
  c_args: lite_args, include_directories: root, dependencies: sodium.partial_dependency(compile_args: true))
