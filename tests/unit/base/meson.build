unit_tests += [
  ['base', files('test_base.c'), [base]],
  ['http_status_line', files('test_http_status_line.c'), [base]],
  ['log_fields', files('test_log_fields.c'), [base]],
  ['percent_encoding', files('test_percent_encoding.c'), [base]],
]
