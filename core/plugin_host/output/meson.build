# The JSON values, tables, problem lists and requests that plugins build.
plugin_output_lib = static_library('hm_plugin_output',
  'json.c',
  'problem_list.c',
  'request_builder.c',
  'text_table.c',
  dependencies: [state, jansson])
plugin_output = declare_dependency(link_with: plugin_output_lib, dependencies: [state, jansson])
