# Tests with real processes, grouped by subject. The files of this folder are shared by all subjects.

# Shifts the clocks and simulates load. The library is preloaded, so it must not load the sanitizers' libraries before
# the program does.
clock = shared_library('clock', 'clock.c', name_prefix: '', override_options: ['b_sanitize=none'])
plain_tests += clock
# Requests the cluster key with a join token, and changes nothing.
executable('enroll', 'enroll.c', dependencies: [module_dependency['setup'], io])

examples = files('examples.sh')
test('examples', fewer_rights, args: [examples, hivemind, meson.project_source_root() / 'conf.examples'],
  depends: modules_so + [dns_so], suite: 'unit')
# The demo with its failures, on the binaries that ship.
test('demo', fewer_rights, args: [files('demo.sh'), meson.project_build_root(), '--once'], suite: 'plain',
  timeout: 240, is_parallel: false, priority: -1)
system_tests += [
  # Runs the configuration blocks of the README.
  {'name': 'smoke', 'script': files('test_smoke.py'), 'suite': 'smoke', 'timeout': 120},
]

foreach subject : ['cli', 'dns', 'install', 'log', 'nginx', 'node', 'plugins', 'security']
  subdir(subject)
endforeach

foreach row : system_tests
  test(row['name'], python_test, args: [row['script'], row.get('args', [])], suite: row.get('suite', 'system'),
    timeout: row.get('timeout', 240), priority: row.get('priority', 0), is_parallel: row.get('is_parallel', true),
    depends: [hivemind, modules_so, dns_so, dns_control_so, clock, nginx_module ? [ngx_hivemind, ngx_stream_hivemind] : [], row.get('depends', [])],
    env: ['HIVEMIND_BUILD=' + meson.project_build_root()] + row.get('env', []))
endforeach
