unit_tests += [
  ['passwords', files('test_passwords.c'), [site_rules, conf]],
  ['service_guards', files('test_service_guards.c'), [site_rules, conf]],
  ['service_pause', files('test_service_pause.c'), [site_rules, conf]],
  ['site_messages', files('test_site_messages.c'), [site_rules, conf]],
  ['site_access', files('test_site_access.c'), [site_rules, conf]],
]
