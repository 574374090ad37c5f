# Generates "core/base/release.h" in the build directory. It defines HM_VERSION, the version from meson.build.
configure_file(output: 'release.h', configuration: {'HM_VERSION': '"' + meson.project_version() + '"'})
base_lib = static_library('hm_base',
  'arena.c', 'assert.c', 'bytes.c', 'hash.c', 'ids.c', 'ip_address.c', 'hash_index.c', 'text_set.c', 'location.c', 'log_fields.c', 'memory.c', 'name_rules.c', 'random.c',
  'saved_text.c', 'secrets.c', 'socket_address.c', 'child_process.c', 'status.c', 'time_format.c', 'typed_text.c', 'utf8.c', 'words.c',
  include_directories: root)
base = declare_dependency(link_with: base_lib, include_directories: root,
  dependencies: meson.get_compiler('c').find_library('m'))

base_lite_lib = static_library('hm_base_lite',
  'arena.c', 'assert.c', 'bytes.c', 'hash.c', 'hash_index.c', 'ids.c', 'ip_address.c', 'memory.c', 'name_rules.c',
  'random.c', 'saved_text.c', 'secrets.c', 'socket_address.c', 'status.c', 'time_format.c', 'utf8.c',
  c_args: lite_args, include_directories: root)
