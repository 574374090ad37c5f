module = {
  'sources': files('auth.c'),
}
