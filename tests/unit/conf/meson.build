unit_tests += [
  ['conf', files('test_conf.c'), [modules, output]],
  ['conf_errors', files('test_conf_errors.c'), [modules]],
  ['conf_quoting', files('test_conf_quoting.c'), [modules, machine]],
  ['prefix_set', files('test_prefix_set.c'), [conf]],
  ['networks', files('test_networks.c'), [modules]],
]
