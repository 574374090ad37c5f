# Tests with real processes, grouped by subject. The files of this folder are shared by all subjects.

# Shifts the clocks and simulates load. The library is preloaded, so it must not load the sanitizers' libraries before
# the program does.
clock = shared_library('clock', 'clock.c', name_prefix: '', override_options: ['b_sanitize=none'])
plain_tests += clock
# Requests the cluster key with a join token, and changes nothing.
executable('enroll', 'enroll.c', dependencies: [module_dependency['setup'], io])
# Compares the summaries of services with the listing of all instances, for the model-based test.
plain_tests += executable('survey_problems', 'model/survey_problems.c', link_whole: program_libs, dependencies: program_deps)

examples = files('examples.sh')
test('examples', drop_capabilities, args: [examples, hivemind, meson.project_source_root() / 'conf.examples'],
  depends: modules_so + [dns_so], suite: 'unit')
# The demo with its failures, on the binaries that ship.
test('demo', drop_capabilities, args: [files('demo.sh'), meson.project_build_root(), '--once'], suite: 'plain',
  timeout: 240, is_parallel: false, priority: -1)

foreach subject : ['install', 'log', 'nginx']
  subdir(subject)
endforeach
