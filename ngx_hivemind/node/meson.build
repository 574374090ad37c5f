# The nginx role, which runs in the node process and fills the routing table.
nginx_node_lib = static_library('hm_ngx_node',
  'config_comparison.c',
  'connection_report.c',
  'guard_notices.c',
  'hidden_sites.c',
  'node_feeder.c',
  'rule_copy.c',
  'site_list.c',
  'traffic_report.c',
  link_with: nginx_https_lib, dependencies: [ngx_table, io, jansson], build_by_default: false)
