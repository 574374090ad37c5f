plugin = {
  'sources': files(
    'file_sources.c',
    'generate_directive.c',
    'zone_file_parser.c',
  ),
}
