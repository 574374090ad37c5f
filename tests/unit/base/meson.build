unit_tests += [
  ['base', files('test_base.c'), [base]],
  ['http_status_line', files('test_http_status_line.c'), [base]],
]
