# Each module is a shared object build/modules/NAME.so whose symbol hm_module is its struct; those
# who link modules instead (the simulator, tests) find the same structs by name (modules.h). What
# the node provides (hm_module_*, the catalog, the view, and the floors below it) is found in the
# program that loads them: a module holds no copy of it.
modules_dir = get_option('prefix') / 'lib/hivemind/modules'
module_deps = [base, wire, conf]
module_headers = []
foreach dep : module_deps
  module_headers += dep.partial_dependency(compile_args: true, includes: true)
endforeach

# What a module defines is meant by its own uses, also where the program has something of that name.
module_link = ['-Wl,-Bsymbolic']

names_module_sources = [names_sources, files('names.c')]
dc_module_sources = files('dc/failover.c', 'dc/gip_requests.c', 'dc/offers.c', 'dc/federation_list.c', 'dc/dc_requests.c', 'dc/peer_client.c', 'dc/dc_record.c', 'dc/dc_role.c', 'dc/peer_server.c', '../dns_processor/wire/messages.c')
module_sources = {
  'auth': files('auth.c'),
  'autoscaler': files('autoscaler.c'),
  'control': files('control_settings.c'),
  'dc': [dc_module_sources, files('dc/commands.c')],
  'host': files('host/check.c', 'host/container_announcements.c', 'host/check_command.c', 'host/drained_services.c', 'host/check_http.c', 'host/host_role.c', 'host/check_state_cache.c', 'host/check_probe.c', 'host/announce_requests.c',
    'host/services.c', 'host/announcement_store.c', 'host/settings.c', 'host/check_tls.c'),
  'log': files('request_log.c'),
  'names': names_module_sources,
  'vip': files('vip/commands.c', 'vip/connections.c', 'vip/network_interface.c', 'vip/requests.c', 'vip/holder.c', 'vip/failover.c', 'vip/vip_records.c', 'vip/vip_role.c'),
}
# For modules.h; those that are built in folders of their own are named here.
module_list = ['MODULE(dns)', 'MODULE(http)', 'MODULE(store)']
all_module_sources = []
foreach name, sources : module_sources
  all_module_sources += sources
  module_list += 'MODULE(' + name + ')'
endforeach
configure_file(output: 'module_list.h', configuration: {'HM_MODULE_LIST': ' '.join(module_list)})
modules_lib = static_library('hm_modules', all_module_sources, dependencies: module_deps)
modules = declare_dependency(link_with: modules_lib, dependencies: module_deps + [node]) # for tests

# What a module exports besides.
module_exports = {'dc': ['commands', 'http_routes'], 'vip': ['commands', 'http_routes']}

modules_so = []
foreach name, sources : module_sources
  exports = []
  export_deps = name in module_exports ? [jansson] : [] # their commands read JSON
  foreach export : module_exports.get(name, []) + ['module']
    exports += '-Wl,--defsym=hm_' + export + '=hm_' + name + '_' + export
  endforeach
  modules_so += shared_module(name, objects: modules_lib.extract_objects(sources), name_prefix: '',
    link_args: module_link + exports,
    dependencies: module_headers + export_deps, install: true, install_dir: modules_dir)
endforeach
