module = {
  'sources': files('autoscaler.c'),
  'exports': ['control_hooks'],
}
