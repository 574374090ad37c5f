# Transcripts: raft_scenario runs raft_NAME.txt, and the output must match the file exactly.
# `build/tests/scenario/raft_scenario --rewrite FILE` updates the file; review the difference before you commit it.
raft_scenario = executable('raft_scenario', 'raft_scenario.c', dependencies: log)
quick_tests += raft_scenario
raft_scenarios = ['election', 'replication', 'conflict', 'figure_8', 'snapshot', 'membership',
  'read', 'disk', 'unpersisted', 'self_removal', 'chunks', 'replacement', 'clock', 'timeout_extension', 'far', 'rollback',
  'diskless']
foreach name : raft_scenarios
  test('raft_' + name, raft_scenario, args: files('raft_' + name + '.txt'), suite: 'scenario')
endforeach
