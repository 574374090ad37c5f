raft_sources = files(
  'raft.c',
  'raft_invariants.c',
  'raft_log.c',
  'raft_log_time.c',
  'raft_peers.c',
  'raft_persistence.c',
  'raft_read.c',
  'raft_replication.c',
  'raft_rollback_guard.c',
  'raft_snapshot.c',
  'raft_vote.c',
  'raft_voters.c',
)
