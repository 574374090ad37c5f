module = {
  'sources': files('autoscaler.c'),
  'control_side': 'autoscaler.c',
  'exports': ['control_hooks'],
}
