engine_sources = files(
  'join_batch.c', 'effect.c', 'gossip_feed.c', 'gossip_feed_links.c', 'lite_leases.c', 'lite_keepalive.c', 'lite_ranking.c',
  'datagram_batch.c', 'push_replication.c', 'reconciliation.c', 'rings.c',
  'partial_view.c', 'swim.c', 'swim_invariants.c', 'swim_suspicion.c', 'swim_sender.c', 'swim_watched.c', 'failure_decision.c',
  'journal.c', 'journal_invariants.c', 'journal_recovery.c', 'journal_replay.c', 'journal_reuse.c',
  'raft.c', 'raft_invariants.c', 'raft_log_time.c', 'raft_rollback_guard.c', 'raft_log.c', 'raft_peers.c', 'raft_persistence.c', 'raft_read.c', 'raft_replication.c',
  'raft_snapshot.c', 'raft_vote.c', 'raft_voters.c')
engine_lib = static_library('hm_engine', engine_sources, dependencies: crypto)
engine = declare_dependency(link_with: engine_lib, dependencies: crypto)
