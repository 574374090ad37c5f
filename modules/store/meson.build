# The store role. Everything below the module glue is a static library, which the tests also link.
sqlite = dependency('sqlite3')
store_deps = [sqlite, jansson, sodium, threads]
store_sources = files('sqlite_file.c', 'row_reader.c', 'list_order.c', 'replica.c', 'resync_backup.c', 'row_merge.c', 'row_parser.c', 'version_vector.c')
store_lib = static_library('hm_store', store_sources, include_directories: [root, public_headers],
  dependencies: module_headers + store_deps)
store_so = shared_module('store', 'commands.c', 'replica_placement.c', 'exchange.c', 'query_process.c', 'store_role.c', 'requests.c', 'worker.c',
  name_prefix: '',
  link_args: module_link + ['-Wl,--defsym=hm_module=hm_store_module', '-Wl,--defsym=hm_commands=hm_store_commands'],
  link_with: store_lib, dependencies: module_headers + store_deps, include_directories: [root, public_headers],
  install: true, install_dir: modules_dir)
store = declare_dependency(link_with: store_lib, include_directories: [root, public_headers],
  dependencies: [wire, show] + store_deps)
