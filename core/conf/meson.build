yaml = dependency('yaml-0.1', version: '>=0.2.2')
conf_lib = static_library('hm_conf',
  'module_sections.c', 'diff.c', 'error_list.c', 'plain_file.c', 'yaml_anchors.c',
  'yaml_events.c', 'required_keys.c', 'parser.c', 'printer.c', 'quoting.c', 'networks.c', 'network_set.c', 'node_settings.c', 'similar_words.c',
  'prefix_set.c', 'tree.c', 'unknown_key.c', 'value.c',
  include_directories: root, dependencies: [base, yaml])
conf = declare_dependency(link_with: conf_lib, include_directories: root, dependencies: [base, yaml])
