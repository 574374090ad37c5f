# Transcripts: raft_NAME.txt is run by raft_scenario and must say what happens, to the letter.
# `build/tests/scenario/raft_scenario --rewrite FILE` makes it so; read the difference before it lands.
raft_scenario = executable('raft_scenario', 'raft_scenario.c', dependencies: engine)
quick_tests += raft_scenario
raft_scenarios = ['election', 'replication', 'conflict', 'figure_8', 'snapshot', 'membership',
  'read', 'disk', 'unpersisted', 'self_removal', 'chunks', 'replacement', 'clock', 'timeout_extension', 'far', 'rollback']
foreach name : raft_scenarios
  test('raft_' + name, raft_scenario, args: files('raft_' + name + '.txt'), suite: 'scenario')
endforeach
