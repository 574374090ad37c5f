plugin = {
  'sources': files('sealed_keys.c'),
}
