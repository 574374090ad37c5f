unit_tests += [
  ['base', files('test_base.c'), [base]],
  ['conf', files('test_conf.c'), [modules, show]],
  ['conf_errors', files('test_conf_errors.c'), [modules]],
  ['conf_quoting', files('test_conf_quoting.c'), [modules, machine]],
  ['machine', files('test_machine.c'), [machine_inspection, machine]],
  ['show', files('test_show.c'), [show, wire_random]],
]
