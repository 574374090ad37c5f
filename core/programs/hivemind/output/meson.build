output_lib = static_library('hm_output', 'change_effect.c', 'change_forecast.c', 'command_columns.c', 'column_printer.c', 'connection_wait.c', 'event_hosts.c', 'event_descriptions.c',
  'host_changes.c', 'json.c', 'json_printer.c', 'metrics_json.c', 'problem_list.c', 'request_builder.c', 'service_errors.c', 'settings_schema.c',
  'site_difference.c', 'site_history.c', 'text_table.c',
  dependencies: [state, service, conf, jansson])
output = declare_dependency(link_with: output_lib, dependencies: [state, service, conf, jansson])
