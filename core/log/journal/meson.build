journal_sources = files(
  'journal.c',
  'journal_invariants.c',
  'journal_recovery.c',
  'journal_replay.c',
  'journal_reuse.c',
)
