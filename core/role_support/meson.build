# Role secrets and clock checks, for the DNS server and nginx.
role_support_lib = static_library('hm_role_support', 'clock_check.c', 'shared_secret.c', dependencies: module_headers + [sodium])
role_support = declare_dependency(link_with: role_support_lib, dependencies: sodium)
