unit_tests += [
  ['raft', files('test_raft.c', 'raft_cluster.c'), [log, wire_random]],
  ['raft_clock', files('test_raft_clock.c'), [log]],
  ['raft_voters', files('test_raft_voters.c'), [log]],
]

# The Raft engine once more, with its planted bugs.
if get_option('b_sanitize') == 'none'
  test_raft_planted = executable('test_raft_planted', 'test_raft_planted.c', 'raft_cluster.c',
    planted.process(raft_sources), c_args: '-DHM_PLANTED',
    dependencies: [effects, unit_test])
  test('raft_planted', test_raft_planted, suite: 'plain_simulations', timeout: 120)
  plain_tests += test_raft_planted
endif
