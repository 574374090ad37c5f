unit_tests += [
  ['ngx_balance', files('test_ngx_balance.c'), [ngx_table, base]],
  ['ngx_counts', files('test_ngx_counts.c'), [ngx_table, base]],
  ['ngx_declared', files('test_ngx_declared.c'), [ngx_table, node]],
  ['ngx_expired', files('test_ngx_expired.c'), [ngx_table, node]],
  ['ngx_growth', files('test_ngx_growth.c'), [ngx_table, node]],
  ['ngx_notices', files('test_ngx_notices.c'), [ngx_table, node]],
  ['ngx_paths', files('test_ngx_paths.c'), [ngx_table, node]],
  ['ngx_retries', files('test_ngx_retries.c'), [ngx_table, base]],
  ['ngx_routes', files('test_ngx_routes.c'), [ngx_table, node]],
  ['ngx_selection', files('test_ngx_selection.c'), [ngx_table, base]],
  ['ngx_sessions', files('test_ngx_sessions.c'), [ngx_table, base]],
  ['ngx_table', files('test_ngx_table.c'), [ngx_table, base]],
]
