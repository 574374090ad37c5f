crypto_sources = files(
  'cluster_key.c',
  'enroll_frames.c',
  'node_key.c',
  'offline_token.c',
  'peer_seal.c',
  'peer_sessions.c',
  'root_key.c',
  'seal.c',
  'seal_stream.c',
  'signatures.c',
  'signed_stream.c',
  'token_text.c',
)
crypto_lib = static_library('hm_crypto', crypto_sources, dependencies: service)
crypto = declare_dependency(link_with: crypto_lib, dependencies: service)

crypto_lite_lib = static_library('hm_crypto_lite', 'cluster_key.c', 'node_key.c', 'root_key.c', 'seal.c',
  c_args: lite_args, include_directories: root, dependencies: sodium.partial_dependency(compile_args: true))
