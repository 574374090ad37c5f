# The code that does not use nginx's API. It is compiled with the project's warnings.
subdir('config_reader')
subdir('routing')
subdir('https')
subdir('node')

# The files that are compiled against a particular nginx, either below or by nginx's own build.
nginx_both_names = [
  'common/attempts.c',
  'common/unresponsive_endpoints.c',
  'common/upstream_directive.c',
]
nginx_http_names = nginx_both_names + [
  'common/client_addresses.c',
  'common/site_lookup.c',
  'http/backend_tls.c',
  'http/cache_bypass.c',
  'http/certificate_selection.c',
  'http/client_location.c',
  'http/client_scheme.c',
  'http/connection_auth.c',
  'http/error_page.c',
  'http/exempt_servers.c',
  'http/guarded_servers.c',
  'http/header_buffers.c',
  'http/headers.c',
  'http/identity_headers.c',
  'http/idle_connections.c',
  'http/idle_sweep.c',
  'http/location_settings.c',
  'http/login_check.c',
  'http/password_check.c',
  'http/module.c',
  'http/notices.c',
  'http/outcome.c',
  'http/readiness_page.c',
  'http/reasons.c',
  'http/relay_servers.c',
  'http/request_clients.c',
  'http/request_id.c',
  'http/request_id_filter.c',
  'http/request_log.c',
  'http/request_log_file.c',
  'http/request_log_line.c',
  'http/request_rebuild.c',
  'http/request_steps.c',
  'http/response_kinds.c',
  'http/retries.c',
  'http/server_selection.c',
  'http/service_summary.c',
  'http/status_page.c',
  'http/status_scores.c',
  'http/steps/allowlist.c',
  'http/steps/backend.c',
  'http/steps/connection_reuse.c',
  'http/steps/denylist.c',
  'http/steps/forwarding_headers.c',
  'http/steps/guards.c',
  'http/steps/host_syntax.c',
  'http/steps/late_request_id.c',
  'http/steps/login.c',
  'http/steps/loop_detection.c',
  'http/steps/name.c',
  'http/steps/other_names.c',
  'http/steps/path.c',
  'http/steps/pause.c',
  'http/steps/prefix.c',
  'http/steps/private_name.c',
  'http/steps/redirect.c',
  'http/steps/redirect_target.c',
  'http/steps/response_buffering.c',
  'http/steps/response_framing.c',
  'http/steps/response_headers.c',
  'http/steps/response_protocols.c',
  'http/steps/route.c',
  'http/steps/service.c',
  'http/steps/shared_caches.c',
  'http/steps/size_limit.c',
  'http/steps/suffix.c',
  'http/steps/tag_and_hash.c',
  'http/sticky_sessions.c',
  'http/substituted_files.c',
  'http/target_access.c',
  'http/temp_files.c',
  'http/timeouts.c',
  'http/trusted_peer.c',
  'http/upstream_directive.c',
  'http/upstream_request.c',
  'http/variables.c',
  'http/waiting_requests.c',
  'https/certificate.c',
  'https/certificate_signing.c',
  'ngx_hivemind_core_module.c',
  'process/configuration.c',
  'process/control_socket.c',
  'process/directives.c',
  'process/listening_sockets.c',
  'process/local_items.c',
  'process/master.c',
  'process/node_process.c',
  'process/shared_memory.c',
  'process/table_loading.c',
  'process/watchdog.c',
  'stream/access.c',
  'stream/hidden_clients.c',
]
nginx_stream_names = nginx_both_names + [
  'stream/module.c',
  'stream/upstream.c',
]
nginx_sources = files(nginx_http_names, 'ngx_modules.c')
stream_sources = files(nginx_stream_names, 'ngx_stream_modules.c')
# The two module files share the table and other memory, so they have to be made from the same sources.
nginx_build = custom_target('ngx_hivemind_build', output: 'ngx_hivemind_build.h', depfile: 'ngx_hivemind_build.d',
  command: [files('nginx/write_build_id.sh'), '@CURRENT_SOURCE_DIR@', meson.project_version(), '@OUTPUT@', '@DEPFILE@'],
  depend_files: [nginx_sources, stream_sources])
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
