unit_tests += [
  ['dns_cookies', files('test_dns_cookies.c'), [dns]],
]
