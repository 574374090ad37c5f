# The rules of declared sites, guards and pauses.
site_rules_lib = static_library('hm_site_rules',
  'certificate_zones.c',
  'password.c',
  'request_path.c',
  'service_guards.c',
  'service_pause.c',
  'site_access.c',
  'site_advice.c',
  'site_declaration.c',
  'site_keys.c',
  'site_messages.c',
  'site_options.c',
  'site_users.c',
  dependencies: [service])
site_rules = declare_dependency(link_with: site_rules_lib, dependencies: [service])
