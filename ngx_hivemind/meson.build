# The code that does not use nginx's API. It is compiled with the project's warnings.
subdir('config_reader')
subdir('routing')
subdir('https')
subdir('node')

# The files that are compiled against a particular nginx, either below or by nginx's own build.
nginx_http_names = ['https/certificate.c', 'ngx_hivemind_directives.c', 'ngx_hivemind_control_socket.c', 'ngx_hivemind_master.c',
  'ngx_hivemind_saved_table.c', 'ngx_hivemind_core_module.c', 'ngx_hivemind_node.c', 'ngx_hivemind_stream_check.c', 'ngx_hivemind_watchdog.c',
  'ngx_hivemind_local_items.c', 'ngx_hivemind_upstream.c', 'ngx_http_hivemind_certificates.c',
  'ngx_http_hivemind_backend_tls.c', 'ngx_http_hivemind_cache.c', 'ngx_http_hivemind_request_loops.c', 'ngx_http_hivemind_scheme.c', 'ngx_http_hivemind_site_rules.c',
  'ngx_http_hivemind_response_headers.c', 'ngx_http_hivemind_sites.c', 'ngx_http_hivemind_status.c', 'ngx_http_hivemind_sticky.c',
  'ngx_http_hivemind_connection_auth.c', 'ngx_http_hivemind_outcome.c', 'ngx_http_hivemind_retry.c',
  'ngx_http_hivemind_identity.c', 'ngx_http_hivemind_login.c', 'ngx_http_hivemind_site_options.c', 'ngx_http_hivemind_timeouts.c',
  'ngx_http_hivemind_location.c', 'ngx_http_hivemind_upstream.c', 'ngx_http_hivemind_variables.c']
nginx_stream_names = ['ngx_hivemind_upstream.c', 'ngx_stream_hivemind_upstream.c']
nginx_sources = files(nginx_http_names, 'ngx_modules.c')
stream_sources = files(nginx_stream_names, 'ngx_stream_modules.c')
# The two module files share the table and other memory, so they have to be made from the same sources.
nginx_build = custom_target('ngx_hivemind_build', output: 'ngx_hivemind_build.h', capture: true,
  command: ['sh', '-c', 'echo "#define NGX_HIVEMIND_BUILD $2$1-$(export LC_ALL=C; cat "$0"/*.[ch] "$0"/*/*.[ch] | sha256sum | cut -c1-12)$2"',
    meson.current_source_dir(), meson.project_version(), '"'],
  depends: ngx_table_lib, depend_files: [nginx_sources, stream_sources, 'ngx_hivemind.h', 'ngx_hivemind_upstream.h'])
nginx_sources += nginx_build
# Hide all symbols from nginx's other modules.
nginx_module_link = ['-Wl,--exclude-libs,ALL']

# The input of nginx's own build (see the file `config`). It is built even if meson finds no nginx headers.
nginx_archives = [nginx_node_lib, nginx_https_lib, ngx_table_lib, role_support_lib, nginx_config_lib,
  io_lib, node_lib, state_lib, log_lib, push_lib, gossip_lib, effects_lib, crypto_lib, service_lib, wire_lib, conf_lib, base_lib]
nginx_addon = [nginx_archives, nginx_build]
nginx_archive_paths = []
foreach archive : nginx_archives
  nginx_archive_paths += archive.full_path()
endforeach
configure_file(input: 'config.vars.in', output: 'config.vars', configuration: {
  'http_sources': ' '.join(nginx_http_names),
  'stream_sources': ' '.join(nginx_stream_names),
  'archives': ' '.join(nginx_archive_paths),
  'packages': ' '.join([jansson.name(), sodium.name(), uv.name(), yaml.name()]),
  'link_flags': ' '.join(nginx_module_link + hardening_link),
  'hardening_flags': ' '.join(hardening_args),
})

if nginx_module
  # nginx's handler signatures have parameters that some handlers do not use.
  nginx_module_args = ['-Wno-unused-parameter', '-Wno-conversion']
  ngx_hivemind = shared_module('ngx_hivemind', nginx_sources, name_prefix: '',
    c_args: nginx_module_args, link_args: nginx_module_link, link_with: [nginx_node_lib, nginx_config_lib],
    dependencies: [nginx, ngx_table, io], install: true, install_dir: 'lib/nginx/modules')
  ngx_stream_hivemind = shared_module('ngx_stream_hivemind', stream_sources, nginx_build, name_prefix: '',
    c_args: nginx_module_args, link_args: nginx_module_link,
    dependencies: [nginx, ngx_table], install: true, install_dir: 'lib/nginx/modules')
endif
