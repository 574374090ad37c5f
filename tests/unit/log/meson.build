unit_tests += [
  ['embed', files('test_embed.c', 'embed_world.c'), [embed, wire_random]],
  ['embed_closing', files('test_embed_closing.c', 'embed_world.c'), [embed]],
  ['embed_names', files('test_embed_names.c', 'embed_world.c'), [embed]],
  ['idle_logs', files('test_idle_logs.c'), [log]],
  ['log_client', files('test_log_client.c'), [log]],
  ['participant', files('test_participant.c'), [log]],
  ['retained_entries', files('test_retained_entries.c'), [log]],
]
