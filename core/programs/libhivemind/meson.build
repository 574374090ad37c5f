# libhivemind: a replicated log for other programs. export.map lists the exported symbols. The static archive is a
# single object that hides all other symbols.
embed_lib = static_library('hm_embed',
  'client_requests.c', 'leader_requests.c', 'frames.c', 'event_loop.c', 'name_registry.c', 'participant_lifecycle.c', 'entry_delivery.c', 'server.c',
  include_directories: [root, public_headers], dependencies: [names, sodium, uv])
below_embed = [io_lib, names_lib, log_lib, effects_lib, crypto_lib, service_lib, wire_lib, base_lib]
export_map = meson.current_source_dir() / 'export.map'
libhivemind = shared_library('hivemind', link_whole: embed_lib, link_with: below_embed,
  dependencies: [sodium, uv, dependency('threads')], version: meson.project_version(),
  # Raised only if a linked program would stop working. The Debian package has the same number.
  soversion: '2',
  # Packed relocations need libc 2.36, which dpkg-shlibdeps does not write into the package.
  link_args: ['-Wl,--version-script=' + export_map,
    meson.get_compiler('c').get_supported_link_arguments('-Wl,-z,nopack-relative-relocs')],
  link_depends: export_map,
  install: true)
embed = declare_dependency(link_with: [embed_lib] + below_embed, dependencies: [names, uv, sodium],
  include_directories: [root, public_headers])

if get_option('b_sanitize') == 'none'
  # With link-time optimization, the object must be machine code: objcopy cannot hide symbols in the compiler's own format.
  archive_args = get_option('c_args') + (get_option('b_lto') ? ['-flto'] : [])
  if compiler.get_id() == 'gcc'
    archive_args += '-flinker-output=nolto-rel'
  endif
  libhivemind_a = custom_target('libhivemind_a', output: 'libhivemind.a',
    input: [embed_lib] + below_embed,
    command: [find_program('archive.sh'), compiler.cmd_array(), archive_args, '--', '@OUTPUT@',
      '@INPUT@'],
    build_by_default: true, install: true, install_tag: 'devel',
    install_dir: get_option('libdir'))
endif
# A plugin uses only the compiler flags: the program that loads the plugin provides the functions.
import('pkgconfig').generate(libhivemind, name: 'hivemind', filebase: 'hivemind',
  description: 'The Hivemind plugin API and replicated log library', requires_private: ['libuv', 'libsodium'],
  variables: ['moduledir=${prefix}/lib/hivemind/modules',
    'examplesdir=${prefix}' / get_option('datadir') / 'hivemind/help/examples'])
