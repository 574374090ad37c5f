jansson = dependency('jansson', version: '>=2.13')
show_lib = static_library('hm_show', 'command_columns.c', 'column_printer.c', 'event_hosts.c', 'event_descriptions.c', 'json.c', 'json_printer.c', 'metrics_json.c', 'problem_list.c', 'request_builder.c', 'service_errors.c', 'settings_schema.c', 'text_table.c',
  dependencies: [state, service, conf, jansson])
show = declare_dependency(link_with: show_lib, dependencies: [state, service, conf, jansson])
