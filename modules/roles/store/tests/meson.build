store = declare_dependency(dependencies: [module_dependency['store'], output, declare_dependency(link_with: io_lib)])

unit_tests += [
  ['dataset_decision', files('test_dataset_decision.c'), [store]],
  ['dump_backup', files('test_dump_backup.c'), [store, declare_dependency(link_args: '-Wl,--wrap=clock_gettime')]],
  ['request_numbers', files('test_request_numbers.c'), [base]],
  ['row_merge', files('test_row_merge.c'), [store]],
  ['store_clock', files('test_store_clock.c'), [store, declare_dependency(link_args: '-Wl,--wrap=hm_boot_id')]],
  ['store_leave', files('test_store_leave.c'), [store, declare_dependency(link_args: '-Wl,--wrap=poll')]],
  ['store_replica', files('test_store_replica.c'), [store]],
]

fuzzers += [['store', files('fuzz_store.c'), [store]]]
bench_programs += [['store_delay', files('bench/store_delay.c'), [store]]]

simulations += {'store': {
  'sources': files('replica_printer.c', 'simulation.c'),
  'dependencies': [store],
  'planted': files('planted.txt'),
  'seeds': {'store': ['3', '60', '10000']},
  'runs': [
    # A replica that was rolled back writes with timestamps that other replicas have already seen.
    ['store_rollback', ['store', '2009', '9'], 'sim'],
    # A replica that was rolled back writes a row whose deletion the other replicas have forgotten.
    ['store_forgotten_deletion', ['store', '5375'], 'sim'],
    # Two replicas are rolled back together, and one passes on the new writer of the other.
    ['store_double_rollback', ['store', '9972'], 'sim'],
  ],
}}
