# Simulates a power cut. The library is preloaded, so it must not load the sanitizers' libraries before the program does.
power = shared_library('power', '../power.c', name_prefix: '', dependencies: threads, override_options: ['b_sanitize=none'])
power_env = 'HIVEMIND_POWER=' + power.full_path()

system_tests += [
  {'name': 'log', 'script': files('test_log.py')},
  {'name': 'history', 'script': files('test_history.py'), 'suite': 'unit', 'timeout': 30},
  {'name': 'faults', 'script': files('test_faults.py'), 'timeout': 300, 'depends': power, 'env': [power_env]},
  {'name': 'faults_long', 'script': files('test_faults.py'), 'args': ['test_rounds'], 'suite': 'full',
   'timeout': 3600, 'is_parallel': false, 'priority': -1, 'depends': power, 'env': [power_env,
   'HIVEMIND_FAULTS_SECONDS=1200']},
  # Tests the library as it is installed.
  {'name': 'embed_installed', 'script': files('test_embed.py'), 'suite': 'plain', 'timeout': 180},
]
