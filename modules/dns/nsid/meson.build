plugin = {
  'sources': files('nsid.c'),
}
