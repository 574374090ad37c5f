plugin = {
  'sources': files('near.c', 'status.c'),
}
