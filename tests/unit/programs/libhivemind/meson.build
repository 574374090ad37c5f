unit_tests += [
  ['embed', files('test_embed.c', 'embed_world.c'), [embed, wire_random]],
  ['embed_closing', files('test_embed_closing.c', 'embed_world.c'), [embed]],
  ['embed_names', files('test_embed_names.c', 'embed_world.c'), [embed]],
]
