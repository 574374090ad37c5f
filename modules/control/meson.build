module = {
  'sources': files('control_settings.c'),
}
