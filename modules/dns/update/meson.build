plugin = {
  'sources': files(
    'key_references.c',
    'update_batch.c',
    'update_grants.c',
    'update_message.c',
    'update_queue.c',
    'update_signatures.c',
  ),
}
