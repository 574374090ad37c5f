plugin = {
  'sources': files('cookies.c'),
}
