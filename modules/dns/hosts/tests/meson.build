unit_tests += [['hosts_table', files('test_hosts_table.c'), [module_dependency['hosts']]]]
system_tests += [{'name': 'hosts', 'script': files('test_hosts.py')}]
