unit_tests += [
  ['keepalive', files('test_keepalive.c'), [push]],
  ['lite_answers', files('test_lite_answers.c'), [push]],
  ['lite_hosts', files('test_lite_hosts.c', '../../../core/programs/lite/lease.c'), [push, state]],
  ['reconciliation', files('test_reconciliation.c'), [push]],
]
