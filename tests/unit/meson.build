# The runner of test.h. The tests' own code is not optimized, and glibc can warn if such code is fortified.
unit_test = declare_dependency(dependencies: cmocka, compile_args: is_optimized ? ['-U_FORTIFY_SOURCE'] : [],
  link_with: static_library('unit_test', 'test.c', dependencies: [base, cmocka]))

foreach subject : [
  'base',
  'conf',
  'wire',
  'service',
  'sites',
  'crypto',
  'effects',
  'gossip',
  'push',
  'log/raft',
  'log/journal',
  'log',
  'state/view',
  'state/membership',
  'state/authorization',
  'state/sites',
  'state',
  'node',
  'io/os',
  'io/disk',
  'io/transport',
  'io/control_socket',
  'io/daemon',
  'io/machine',
  'programs/lite',
  'programs/libhivemind',
  'dns',
  'nginx',
]
  subdir(subject)
endforeach

# These programs simulate large clusters or long periods, and are in the suite `slow`.
slow_unit_tests = ['catalog_growth', 'cluster_bootstrap', 'comparison_work', 'journal', 'lite_hosts', 'node_events', 'node_leave',
  'permissions', 'quotas', 'secure_images', 'secure_members', 'state', 'unresponsive_grace']

# The tests' own code is not optimized, because optimizing it takes longer than running it.
foreach t : unit_tests
  program = executable('test_' + t[0], t[1], dependencies: t[2] + [unit_test], override_options: ['optimization=0'])
  is_slow = t[0] in slow_unit_tests
  test(t[0], drop_capabilities, args: [exe_wrapper, program], suite: is_slow ? 'slow' : 'unit', timeout: 90)
  if is_slow
    plain_tests += program
  else
    quick_tests += program
  endif
endforeach

print_protocol = executable('print_protocol', 'print_protocol.c', dependencies: io)
test('protocol', drop_capabilities, suite: 'unit', args: [exe_wrapper, print_protocol, files('../../docs/internals/protocol.md')])
quick_tests += print_protocol

print_policy = executable('print_policy', 'print_policy.c', dependencies: [node, io])
test('policy_page', drop_capabilities, suite: 'unit', args: [exe_wrapper, print_policy, files('../../docs/internals/policy.md')])
quick_tests += print_policy
