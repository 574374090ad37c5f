# Benchmark programs. No test runs them, but they are built so that they keep compiling.
benches = [
  executable('catalog_cost', 'catalog_cost.c', dependencies: [large_cluster_routes]),
  executable('dns_hotpath', 'dns_hotpath.c', 'dns_services.c', dependencies: [dns]),
  executable('dns_serve', 'dns_serve.c', 'dns_services.c', dependencies: [dns, io]),
  executable('dns_load', 'dns_load.c', 'dns_services.c', dependencies: [dns]),
  executable('dns_echo', 'dns_echo.c'),
  executable('raft_cost', 'raft_cost.c', dependencies: [log]),
  executable('handshake_cost', 'handshake_cost.c', dependencies: [io]),
]
foreach row : bench_programs
  benches += executable(row[0], row[1], dependencies: row[2])
endforeach

# Load generators of bench log and bench store.
benches += executable('load_log', 'load_log.c', 'load.c', 'machine_stalls.c', dependencies: [wire])
benches += executable('load_redis', 'load_redis.c', 'load.c', 'machine_stalls.c', dependencies: [base])
nghttp2 = dependency('libnghttp2', required: false)
if nghttp2.found()
  benches += executable('load_etcd', 'load_etcd.c', 'load.c', 'machine_stalls.c', dependencies: [base, nghttp2])
endif

# A role for bench members.
benches += shared_module('reporter', 'reporter.c', name_prefix: '', dependencies: module_headers)
