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
  'http/backend_steps/backend.c',
  'http/backend_steps/connection_reuse.c',
  'http/backend_steps/forwarding_headers.c',
  'http/backend_steps/late_request_id.c',
  'http/backend_steps/loop_detection.c',
  'http/backend_steps/prefix.c',
  'http/backend_steps/response_buffering.c',
  'http/backend_steps/response_framing.c',
  'http/backend_steps/response_protocols.c',
  'http/backend_steps/retries.c',
  'http/backend_steps/route.c',
  'http/backend_steps/service.c',
  'http/backend_steps/substituted_files.c',
  'http/backend_steps/tag_and_hash.c',
  'http/backend_steps/waiting_requests.c',
  'http/module.c',
  'http/request/cache_bypass.c',
  'http/request/client_location.c',
  'http/request/client_scheme.c',
  'http/request/error_page.c',
  'http/request/headers.c',
  'http/request/identity_headers.c',
  'http/request/location_settings.c',
  'http/request/notices.c',
  'http/request/outcome.c',
  'http/request/reasons.c',
  'http/request/request_clients.c',
  'http/request/request_id.c',
  'http/request/request_id_filter.c',
  'http/request/request_log.c',
  'http/request/request_log_file.c',
  'http/request/request_log_line.c',
  'http/request/response_kinds.c',
  'http/request/service_summary.c',
  'http/request/temp_files.c',
  'http/request/timeouts.c',
  'http/request/trusted_peer.c',
  'http/request_steps.c',
  'http/servers/block_access.c',
  'http/servers/block_sockets.c',
  'http/servers/certificate_selection.c',
  'http/servers/denied_directories.c',
  'http/servers/exempt_servers.c',
  'http/servers/file_cache.c',
  'http/servers/file_validators.c',
  'http/servers/front_controller.c',
  'http/servers/header_buffers.c',
  'http/servers/relay_servers.c',
  'http/servers/server_selection.c',
  'http/servers/zone_wildcards.c',
  'http/site_steps/allowlist.c',
  'http/site_steps/denylist.c',
  'http/site_steps/guards.c',
  'http/site_steps/host_syntax.c',
  'http/site_steps/login.c',
  'http/site_steps/login_check.c',
  'http/site_steps/name.c',
  'http/site_steps/other_names.c',
  'http/site_steps/password_check.c',
  'http/site_steps/path.c',
  'http/site_steps/pause.c',
  'http/site_steps/private_name.c',
  'http/site_steps/redirect.c',
  'http/site_steps/redirect_target.c',
  'http/site_steps/response_headers.c',
  'http/site_steps/shared_caches.c',
  'http/site_steps/size_limit.c',
  'http/site_steps/suffix.c',
  'http/site_steps/target_access.c',
  'http/status/readiness_page.c',
  'http/status/status_page.c',
  'http/status/status_scores.c',
  'http/upstream/backend_tls.c',
  'http/upstream/block_upstreams.c',
  'http/upstream/connection_auth.c',
  'http/upstream/idle_connections.c',
  'http/upstream/idle_sweep.c',
  'http/upstream/request_rebuild.c',
  'http/upstream/sticky_sessions.c',
  'http/upstream/transport_rules.c',
  'http/upstream/upstream_request.c',
  'http/upstream_directive.c',
  'http/variables.c',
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
  io_lib, node_lib, state_lib, log_lib, push_lib, gossip_lib, effects_lib, crypto_lib, site_rules_lib, service_lib, wire_lib,
  conf_lib, base_lib]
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
