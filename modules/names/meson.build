module = {
  'sources': files('columns.c', 'commands.c', 'http_routes.c', 'names.c') + names_sources,
  'dependencies': [jansson, sodium],
  'exports': ['commands', 'http_routes'],
}
