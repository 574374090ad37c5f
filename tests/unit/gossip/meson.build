unit_tests += [
  ['failure_decision', files('test_failure_decision.c'), [gossip]],
  ['gossip_feed', files('test_gossip_feed.c'), [gossip]],
  ['join_batch', files('test_join_batch.c'), [gossip]],
  ['partial_view', files('test_partial_view.c'), [gossip]],
  ['rings', files('test_rings.c'), [gossip]],
  ['swim', files('test_swim.c'), [gossip]],
  ['swim_presumed', files('test_swim_presumed.c'), [gossip]],
  ['swim_refusals', files('test_swim_refusals.c'), [gossip]],
]
