plugin = {
  'sources': files(
    'export_command.c',
    'export_requests.c',
    'import_command.c',
  ),
}
