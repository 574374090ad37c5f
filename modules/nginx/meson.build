# `hivemind https` is in this module, and not in nginx's package, because it also works on machines without nginx.
deactivate_account = custom_target('deactivate_account', input: '../../modules/nginx/deactivate_account.sh',
  output: 'deactivate_account.h', capture: true, command: [embed_file, '@INPUT@'])
module = {
  'sources': [deactivate_account] + files('control_side.c', '../../modules/nginx/commands.c',
    '../../modules/nginx/http_routes.c'),
  'dependencies': [jansson, sodium],
  'runs_in_node': false,
  'exports': ['commands', 'control_hooks', 'http_routes'],
}
