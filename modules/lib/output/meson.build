# The tables, the JSON and the descriptions of messages, for the commands and the HTTP API.
output_lib = static_library('hm_output',
  'column_printer.c',
  'command_columns.c',
  'event_descriptions.c',
  'event_hosts.c',
  'host_changes.c',
  'json_printer.c',
  'metrics_json.c',
  'service_errors.c',
  'settings_schema.c',
  'site_difference.c',
  'site_history.c',
  dependencies: [plugin_output, state, service, conf, jansson])
output = declare_dependency(link_with: output_lib, dependencies: [plugin_output, state, service, conf, jansson])
