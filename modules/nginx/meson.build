module = {
  'sources': files('control_side.c'),
  'runs_in_node': false,
  'exports': ['control_hooks'],
}
