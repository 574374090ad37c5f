plugin = {
  'sources': files('rrl.c'),
}
