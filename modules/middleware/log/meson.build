module = {
  'sources': files('request_log.c'),
}
