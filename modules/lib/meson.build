# The libraries of the modules and adapters. Each shared object links its own copy of the objects that it needs.
# admin/ and nginx_protocol/ have only headers.
subdir('common')
subdir('dns_protocol')
subdir('nginx_config')
subdir('installed_software')
subdir('diagnosis')
subdir('provisioning')
subdir('sites')
module_support_libs = [role_support_lib, connection_probe_lib, dns_protocol_lib, machine_inspection_lib, nginx_config_lib, problems_lib,
  diagnosis_lib, provisioning_lib, sites_lib]
