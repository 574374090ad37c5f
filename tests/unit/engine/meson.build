unit_tests += [
  ['engines_hostile', files('test_engines_hostile.c'), [engine]],
  ['failure_decision', files('test_failure_decision.c'), [engine]],
  ['gossip_feed', files('test_gossip_feed.c'), [engine]],
  ['join_batch', files('test_join_batch.c'), [engine]],
  ['journal', files('test_journal.c', '../journal_disk.c', 'journal_model.c'), [engine]],
  ['journal_reuse', files('test_journal_reuse.c', '../journal_disk.c', 'journal_model.c'), [engine]],
  ['journal_snapshots', files('test_journal_snapshots.c', '../journal_disk.c', 'journal_model.c'), [engine]],
  ['keepalive', files('test_keepalive.c'), [engine]],
  ['lite_answers', files('test_lite_answers.c'), [engine]],
  ['lite_hosts', files('test_lite_hosts.c', '../../../core/lite/lease.c'), [engine, state]],
  ['lite_lease', files('test_lite_lease.c', '../../../core/lite/lease.c'), [engine]],
  ['partial_view', files('test_partial_view.c'), [engine]],
  ['raft', files('test_raft.c', 'raft_cluster.c'), [engine, wire_random]],
  ['raft_clock', files('test_raft_clock.c'), [engine]],
  ['raft_voters', files('test_raft_voters.c'), [engine]],
  ['reconciliation', files('test_reconciliation.c'), [engine]],
  ['rings', files('test_rings.c'), [engine]],
  ['swim', files('test_swim.c'), [engine]],
  ['swim_presumed', files('test_swim_presumed.c'), [engine]],
  ['swim_refusals', files('test_swim_refusals.c'), [engine]],
]

# The Raft engine once more, with its planted bugs.
raft_sources = [
  'raft.c',
  'raft_invariants.c',
  'raft_log_time.c',
  'raft_rollback_guard.c',
  'raft_log.c',
  'raft_peers.c',
  'raft_persistence.c',
  'raft_read.c',
  'raft_replication.c',
  'raft_snapshot.c',
  'raft_vote.c',
  'raft_voters.c',
]
raft_planted = []
foreach source : raft_sources
  raft_planted += files('../../../core/engine' / source)
endforeach
if get_option('b_sanitize') == 'none'
  test_raft_planted = executable('test_raft_planted', 'test_raft_planted.c', 'raft_cluster.c',
    '../../../core/engine/effect.c', planted.process(raft_planted), c_args: '-DHM_PLANTED',
    dependencies: [wire, unit_test])
  test('raft_planted', test_raft_planted, suite: 'plain_simulations', timeout: 120)
  plain_tests += test_raft_planted
endif
