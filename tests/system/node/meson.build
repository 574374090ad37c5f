system_tests += [
  {'name': 'addresses', 'script': files('test_addresses.py')},
  {'name': 'alerts', 'script': files('test_alerts.py')},
  {'name': 'backup', 'script': files('test_backup.py'), 'priority': 1},
  {'name': 'removal_brake', 'script': files('test_removal_brake.py')},
  {'name': 'busy_machine', 'script': files('test_busy_machine.py')},
  {'name': 'cluster', 'script': files('test_cluster.py')},
  {'name': 'control', 'script': files('test_control.py')},
  {'name': 'events', 'script': files('test_events.py')},
  {'name': 'lite', 'script': files('test_lite.py')},
  {'name': 'liveness', 'script': files('test_liveness.py')},
  {'name': 'metrics', 'script': files('test_metrics.py')},
  {'name': 'partition', 'script': files('test_partition.py'), 'priority': 1},
  {'name': 'problems', 'script': files('test_problems.py')},
  {'name': 'recovery', 'script': files('test_recovery.py')},
  {'name': 'upgrade', 'script': files('test_upgrade.py'), 'suite': 'plain', 'timeout': 600},
]

if nginx_module
  system_tests += [
    # The timeout includes the first build of the previous release.
    {'name': 'rolling_upgrade', 'script': files('test_rolling_upgrade.py'), 'suite': 'plain', 'timeout': 600, 'priority': 1},
    # Takes five minutes; `test_soak.py SEED` repeats the same faults.
    {'name': 'soak_full', 'script': files('test_soak.py'), 'suite': 'plain_full', 'timeout': 2400,
     'is_parallel': false},
  ]
endif
