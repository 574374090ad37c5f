sqlite = dependency('sqlite3')
module = {
  'sources': files(
    'commands.c',
    'exchange.c',
    'http_routes.c',
    'list_order.c',
    'query_process.c',
    'replica.c',
    'replica_placement.c',
    'requests.c',
    'resync_backup.c',
    'row_merge.c',
    'row_parser.c',
    'row_reader.c',
    'sqlite_file.c',
    'store_role.c',
    'version_vector.c',
    'worker.c',
  ),
  'dependencies': [sqlite, jansson, sodium, threads],
  'exports': ['commands', 'http_routes'],
  'static_link_args': ['-lsqlite3'],
}
