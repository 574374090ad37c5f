# The client's side of declared sites, which `hivemind site` and the HTTP API share.
sites_lib = static_library('hm_sites', 'option_keys.c', 'redirect_loops.c', 'site_file.c', 'site_inventory.c',
  'site_operation.c', 'site_plan.c',
  dependencies: module_headers + [jansson])
site_operations = declare_dependency(link_with: [sites_lib, output_lib], dependencies: jansson)
