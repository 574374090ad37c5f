unit_tests += [
  ['enrollment', files('test_enrollment.c'), [module_dependency['setup'], io]],
  ['transport', files('test_transport.c'), [io]],
  ['transport_limits', files('test_transport_limits.c'), [io]],
  ['transport_receivers', files('test_transport_receivers.c'), [io]],
  ['transport_signed', files('test_transport_signed.c'), [io]],
]
