# The list of cluster problems. The program and the modules doctor, setup and http link this library.
problems_lib = static_library('hm_problems', 'cluster_problems.c', 'cluster_survey.c', 'failed_nodes.c', 'paused_services.c', 'problem_query.c', 'problem_tracking.c', 'proxy_state.c', 'service_survey.c',
  'summary_query.c', 'undecided_rules.c', 'voter_state.c',
  include_directories: [root, public_headers],
  dependencies: [output.partial_dependency(compile_args: true, includes: true), jansson])
cluster_problems = declare_dependency(link_with: problems_lib, dependencies: jansson)
