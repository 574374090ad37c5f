unit_tests += [
  ['comparison_work', files('test_comparison_work.c'), [site_requests, state, output]],
  ['index_scripts', files('test_index_scripts.c'), [site_requests, state, output]],
  ['login_comparison', files('test_login_comparison.c'), [site_requests, state, output]],
  ['open_routes', files('test_open_routes.c'), [site_requests, state, output]],
  ['rollback', files('test_rollback.c', '../traffic/rollback.c'), [base, jansson]],
  ['site_comparison', files('test_site_comparison.c'), [site_requests, state, output]],
  ['site_file', files('test_site_file.c'), [site_operations, state, output]],
  ['traffic_limits', files('test_traffic_limits.c', '../traffic/rollback.c', '../traffic/traffic_json.c', '../traffic/traffic_sums.c',
    '../../../ngx_hivemind/node/traffic_report.c'), [ngx_table, jansson]],
  ['traffic_sums', files('test_traffic_sums.c', '../traffic/traffic_sums.c'), [base]],
]
