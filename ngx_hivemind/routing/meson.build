# The routing table and the load balancer, for the node process and the workers.
ngx_table_lib = static_library('hm_ngx_table',
  'endpoint_counts.c',
  'forwarded_headers.c',
  'known_failures.c',
  'load_balancer.c',
  'request_path.c',
  'route_builder.c',
  'router_scores.c',
  'site_rules.c',
  'table.c',
  'table_file_format.c',
  'table_json.c',
  'table_route.c',
  'table_writer.c',
  dependencies: node)
ngx_table = declare_dependency(link_with: ngx_table_lib, dependencies: node)
