system_tests += [
  {'name': 'certificates', 'script': files('test_certificates.py'), 'suite': 'plain_full'},
]

if nginx_module
  nginx_line_module = shared_module('ngx_hivemind_line', nginx_sources, 'line_feeder.c',
    name_prefix: '', c_args: nginx_module_args, link_args: nginx_module_link,
    dependencies: [nginx, ngx_table, io])
  nginx_sticky = shared_module('ngx_sticky', 'sticky.c', name_prefix: '', c_args: nginx_module_args,
    dependencies: nginx)
  one_node = executable('one_node', 'one_node.c', dependencies: [io, node])
  plain_tests += [nginx_line_module, nginx_sticky, one_node]
  foreach name, file : {'example_nginx': 'conf.examples/nginx.conf', 'manual_nginx': 'docs/how-to/nginx-module.md'}
    test(name, fewer_rights, suite: 'plain',
      args: [examples, hivemind, meson.project_source_root() / file, ngx_hivemind])
  endforeach
  system_tests += [
    {'name': 'sites', 'script': files('test_sites.py'), 'suite': 'plain', 'timeout': 400},
    {'name': 'site_settings', 'script': files('test_site_settings.py'), 'suite': 'plain', 'timeout': 400},
    {'name': 'nginx_addon', 'script': files('test_nginx_addon.py'), 'suite': 'plain', 'timeout': 400},
    {'name': 'nginx_proxies', 'script': files('test_nginx_proxies.py'), 'suite': 'plain', 'timeout': 400},
    {'name': 'nginx', 'script': files('nginx.py'), 'args': [nginx_line_module], 'suite': 'plain', 'timeout': 120,
     'depends': nginx_sticky},
    {'name': 'nginx_sites', 'script': files('nginx_sites.py'), 'args': [nginx_line_module], 'suite': 'plain',
     'timeout': 30},
    {'name': 'nginx_sticky', 'script': files('nginx_sticky.py'), 'args': [nginx_line_module], 'suite': 'plain',
     'timeout': 30},
    {'name': 'nginx_stream', 'script': files('nginx_stream.py'), 'args': [nginx_line_module, ngx_stream_hivemind],
     'suite': 'plain', 'timeout': 120},
    {'name': 'nginx_silent', 'script': files('nginx_silent.py'), 'args': [nginx_line_module, ngx_stream_hivemind],
     'suite': 'plain', 'timeout': 120},
    {'name': 'nginx_cluster', 'script': files('nginx_cluster.py'), 'args': [ngx_hivemind, one_node, hivemind],
     'suite': 'plain', 'timeout': 180, 'priority': 1},
    {'name': 'nginx_orders', 'script': files('nginx_cluster.py'), 'args': [ngx_hivemind, one_node, hivemind, 'orders'],
     'suite': 'plain', 'timeout': 300, 'priority': 1},
    {'name': 'nginx_watchdog', 'script': files('nginx_watchdog.py'), 'args': [nginx_line_module],
     'suite': 'plain_full', 'timeout': 180},
    {'name': 'nginx_revoked', 'script': files('nginx_revoked.py'), 'args': [ngx_hivemind], 'suite': 'plain_full',
     'timeout': 600},
  ]
endif
