plugin = {
  'sources': files('log.c'),
}
