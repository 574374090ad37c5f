# The static program for ./build.sh tarball, which needs no library of the system that it runs on.
static_modules = static_library('hm_static_modules', 'modules.c', 'no_tls.c', 'linked_nghttp2.c', dependencies: nghttp2_headers,
  include_directories: [root, public_headers], build_by_default: false)
module_support_libs = [role_support_lib, connection_probe_lib, dns_protocol_lib, machine_inspection_lib, nginx_config_lib, problems_lib,
  definitions_lib, diagnosis_lib, installer_lib, sites_lib, site_requests_lib]
static_libraries = [module_support_libs, dns_lib, names_lib, program_libs] + dns_plugin_libs
foreach name, archive : module_libs
  static_libraries += archive
endforeach
# The exports of a module are weak references (see modules.h), which pull nothing out of an archive. The objects of
# the dns role are therefore linked directly, and modules_static_link_args names the exports of the other modules.
dns_objects = dns_role_lib.extract_all_objects(recursive: false)
# ld warns of every function of libc that may load a shared object. modules.c prevents that, but the warnings
# stay: --no-warnings would hide undefined functions, too.
static_hivemind = custom_target('hivemind-static', output: 'hivemind-static',
  input: [static_modules.extract_all_objects(recursive: false),
    hivemind.extract_all_objects(recursive: false), dns_objects],
  command: [meson.get_compiler('c').cmd_array(), static_link, hardening_link, get_option('c_link_args'), '-o', '@OUTPUT@',
    '@INPUT@', '-Wl,--start-group', static_libraries, modules_static_link_args, '-Wl,--end-group',
    '-l:libuv_a.a', '-lsodium',
    '-lyaml', '-ljansson', '-lurcu-qsbr', '-lurcu-common', '-lpthread', '-lresolv',
    '-lldns', '-lssl', '-lcrypto', '-lm'],
  # Part of a build with tests, so that a failure to link is noticed. Only on Debian: other systems may lack
  # the static libraries.
  build_by_default: get_option('tests') and import('fs').exists('/etc/debian_version'))
alias_target('static', static_hivemind)
