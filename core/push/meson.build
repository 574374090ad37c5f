push_sources = files(
  'lite_keepalive.c',
  'lite_leases.c',
  'lite_ranking.c',
  'push_replication.c',
  'reconciliation.c',
)
push_lib = static_library('hm_push', push_sources, dependencies: [effects, crypto])
push = declare_dependency(link_with: push_lib, dependencies: [effects, crypto])
