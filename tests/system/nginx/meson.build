if nginx_module
  nginx_line_module = shared_module('ngx_hivemind_line', 'line_feeder.c', nginx_build,
    objects: ngx_hivemind.extract_all_objects(recursive: false),
    name_prefix: '', c_args: nginx_module_args, link_args: nginx_module_link, link_with: nginx_config_lib,
    dependencies: [nginx, ngx_table, io])
  nginx_sticky = shared_module('ngx_sticky', 'sticky.c', name_prefix: '', c_args: nginx_module_args,
    dependencies: nginx)
  nginx_faults = shared_module('ngx_planted_faults', 'planted_faults.c', name_prefix: '', c_args: nginx_module_args,
    dependencies: nginx)
  one_node = executable('one_node', 'one_node.c', dependencies: [io, node])
  plain_tests += [nginx_line_module, nginx_sticky, nginx_faults, one_node]
  alias_target('nginx_tests', nginx_line_module, nginx_sticky, nginx_faults, one_node, clock)
  foreach name, file : {'example_nginx': 'conf.examples/nginx.conf', 'compose_nginx': 'conf.examples/compose/nginx.conf',
      'manual_nginx': 'docs/how-to/nginx-module.md'}
    test(name, drop_capabilities, suite: 'plain',
      args: [examples, hivemind, meson.project_source_root() / file, ngx_hivemind])
  endforeach
endif

if nginx_module and get_option('b_sanitize') != 'none'
  nginx_program = custom_target('nginx_program', input: ['build_sanitized_nginx.sh', 'sanitizer_options.c'], output: 'nginx',
    command: ['bash', '@INPUT@', meson.project_build_root() / 'ngx_hivemind/nginx/configure', '@OUTDIR@'],
    env: {'CC': ' '.join(compiler.cmd_array())}, depends: nginx_configured, build_by_default: true)
  alias_target('sanitized_nginx', nginx_program, ngx_hivemind, ngx_stream_hivemind, nginx_line_module, nginx_sticky, nginx_faults)
else
  alias_target('sanitized_nginx', clock) # an alias cannot be empty
endif
