unit_tests += [
  ['journal', files('test_journal.c', '../../journal_disk.c', 'journal_model.c'), [log]],
  ['journal_reuse', files('test_journal_reuse.c', '../../journal_disk.c', 'journal_model.c'), [log]],
  ['journal_snapshots', files('test_journal_snapshots.c', '../../journal_disk.c', 'journal_model.c'), [log]],
]
