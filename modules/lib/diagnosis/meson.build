# What the doctor checks of all modules share: the examined node, findings and fixes.
diagnosis_lib = static_library('hm_diagnosis',
  'findings.c',
  'firewall.c',
  'fixes.c',
  'node_discovery.c',
  'node_key_check.c',
  'port_conflicts.c',
  c_args: section_args, dependencies: module_headers + [jansson, sodium])
diagnosis = declare_dependency(link_with: diagnosis_lib, dependencies: [connection_probe, machine_inspection, jansson, sodium])
