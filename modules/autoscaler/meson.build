module = {
  'sources': files('autoscaler.c'),
}
