plugin = {
  'sources': files('dnstap.c', 'frame_stream.c'),
}
