# The half that knows nothing of nginx, tested alone.
ngx_table_lib = static_library('hm_ngx_table',
  'balance_load.c', 'endpoint_counts.c', 'instances_to_routes.c', 'known_failures.c', 'table_json.c', 'table_route.c', 'router_scores.c', 'site_rules.c', 'table.c', 'table_file_format.c',
  'table_writer.c',
  dependencies: node)
ngx_table = declare_dependency(link_with: ngx_table_lib, dependencies: node)

if nginx_module
  order_certificate = custom_target('order_certificate', input: 'order_certificate.sh', output: 'order_certificate.h', capture: true,
    command: [find_program('../modules/http/embed.py'), '@INPUT@'])
  # The node is compiled with our own warnings, and takes nothing of nginx.
  nginx_node_lib = static_library('hm_ngx_node', order_certificate, 'certificate_orders.c', 'certificate_records.c', 'certificate_state.c', 'node_feeder.c', shared_role_sources, dependencies: [ngx_table, io, jansson])
  nginx_sources = files('certificate.c', 'ngx_hivemind_directives.c', 'ngx_hivemind_control.c', 'ngx_hivemind_master.c',
    'ngx_hivemind_saved_table.c', 'ngx_hivemind_start.c', 'ngx_hivemind_node.c', 'ngx_hivemind_upstream.c', 'ngx_http_hivemind_certificates.c', 'ngx_http_hivemind_request_loops.c', 'ngx_http_hivemind_site_rules.c', 'ngx_http_hivemind_sites.c', 'ngx_http_hivemind_status.c', 'ngx_http_hivemind_sticky.c', 'ngx_http_hivemind_upstream.c', 'ngx_http_hivemind_variables.c', 'ngx_modules.c')
  # The two module files share the table and other memory, so they have to be made from the same sources.
  stream_sources = files('ngx_hivemind_upstream.c', 'ngx_stream_hivemind_upstream.c')
  nginx_build = custom_target('ngx_hivemind_build', output: 'ngx_hivemind_build.h', capture: true,
    command: ['sh', '-c', 'echo "#define NGX_HIVEMIND_BUILD $2$1-$(export LC_ALL=C; cat "$0"/*.[ch] | sha256sum | cut -c1-12)$2"',
      meson.current_source_dir(), meson.project_version(), '"'],
    depends: ngx_table_lib, depend_files: [nginx_sources, stream_sources, 'ngx_hivemind.h', 'ngx_hivemind_upstream.h'])
  nginx_sources += nginx_build
  # nginx's handlers have arguments that not every handler wants.
  nginx_module_args = ['-Wno-unused-parameter', '-Wno-conversion']
  # Nothing of ours is seen by nginx's other modules, and everything is found at the start.
  nginx_module_link = ['-Wl,--exclude-libs,ALL', '-Wl,-z,relro,-z,now']
  ngx_hivemind = shared_module('ngx_hivemind', nginx_sources, name_prefix: '',
    c_args: nginx_module_args, link_args: nginx_module_link, link_with: nginx_node_lib,
    dependencies: [nginx, ngx_table, io], install: true, install_dir: 'lib/nginx/modules')
  ngx_stream_hivemind = shared_module('ngx_stream_hivemind', stream_sources, nginx_build, name_prefix: '',
    c_args: nginx_module_args, link_args: nginx_module_link,
    dependencies: [nginx, ngx_table], install: true, install_dir: 'lib/nginx/modules')
endif
