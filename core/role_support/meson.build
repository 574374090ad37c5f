# Role secrets, clock checks and a mailbox for notices, for the DNS server and nginx.
role_support_lib = static_library('hm_role_support', 'clock_check.c', 'notice_mailbox.c', 'shared_secret.c', dependencies: module_headers + [sodium])
role_support = declare_dependency(link_with: role_support_lib, dependencies: sodium)
