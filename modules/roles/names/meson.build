module = {
  'sources': files('columns.c', 'commands.c', 'http_routes.c', 'names.c'),
  'dependencies': [declare_dependency(link_with: names_lib), jansson, sodium],
  'exports': ['commands', 'http_routes'],
}
