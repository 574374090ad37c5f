unit_tests += [
  ['availability', files('test_availability.c'), [service]],
  ['passwords', files('test_passwords.c'), [service, conf]],
  ['service_guards', files('test_service_guards.c'), [service, conf]],
  ['service_pause', files('test_service_pause.c'), [service, conf]],
  ['site_messages', files('test_site_messages.c'), [service, conf]],
  ['site_access', files('test_site_access.c'), [service, conf]],
  ['name_list', files('test_name_list.c'), [crypto]],
]
