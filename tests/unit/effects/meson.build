unit_tests += [
  ['engines_hostile', files('test_engines_hostile.c'), [gossip, push, log]],
]
