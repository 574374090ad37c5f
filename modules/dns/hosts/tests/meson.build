if 'dns/hosts' in loadable_dns_plugins # -Dmodules can omit the plugin
  unit_tests += [['hosts_table', files('test_hosts_table.c'), [module_dependency['hosts']]]]
endif
