# What the nginx module and the commands both need to know about an nginx configuration.
nginx_config_lib = static_library('hm_nginx_config', 'config_tree.c', 'hiding_servers.c', 'htaccess.c', 'node_user.c',
  dependencies: module_headers)
