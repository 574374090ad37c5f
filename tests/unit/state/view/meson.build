unit_tests += [
  ['forged_records', files('test_forged_records.c'), [state]],
  ['members', files('test_members.c'), [state]],
]
