gossip_sources = files(
  'datagram_batch.c',
  'failure_decision.c',
  'failure_marks.c',
  'gossip_feed.c',
  'gossip_feed_links.c',
  'join_batch.c',
  'mark_schedule.c',
  'partial_view.c',
  'rings.c',
  'roll_call.c',
  'roll_list.c',
  'swim.c',
  'swim_invariants.c',
  'swim_sender.c',
  'swim_suspicion.c',
  'swim_watched.c',
)
gossip_lib = static_library('hm_gossip', gossip_sources, dependencies: [effects, crypto])
gossip = declare_dependency(link_with: gossip_lib, dependencies: [effects, crypto])
