jansson = dependency('jansson')
show_lib = static_library('hm_show', 'cluster_problems.c', 'cluster_survey.c', 'failed_nodes.c', 'columns_of_commands.c', 'column_printer.c', 'event_hosts.c', 'event_sentences.c', 'json.c', 'metrics_json.c', 'question.c', 'settings_schema.c', 'text_table.c',
  dependencies: [state, conf, jansson])
show = declare_dependency(link_with: show_lib, dependencies: [state, conf, jansson])
