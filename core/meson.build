# One static library for each layer, lowest layer first.
subdir('include')
subdir('base')
subdir('conf')
subdir('wire')
subdir('engine')
subdir('log')
subdir('name_registry')
subdir('state')
subdir('show')
subdir('node')
subdir('io')
subdir('machine')
subdir('cli')
subdir('lite')
subdir('embed')

# Code that several roles share. Each shared object has its own copy.
shared_role_sources = files('roles/clock_check.c', 'roles/shared_secret.c')
