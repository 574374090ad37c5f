plugin = {
  'sources': files('chaos.c'),
}
