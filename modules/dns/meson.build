# The plugins of the DNS server, each with the plugins that it requires. A plugin is the folder modules/dns/NAME, and
# its line here enables it. List a plugin after those that it requires. The manual shows settings in this order.
dns_plugins = {
  'acl': [],
  'rrl': [],
  'cookies': [],
  'log': [],
  'dnstap': [],
  'chaos': [],
  'nsid': [],
  'near': [],
  'hosts': [],
  'file': [],
  'keystore': [],
  'tsig': ['keystore'],
  'dnssec': ['keystore'],
  'secondary': ['tsig'],
  'transfer': ['tsig'],
  'update': ['tsig'],
  'import': ['file', 'secondary', 'tsig'],
}

# modules/dns/NAME/meson.build sets the dictionary `plugin`:
#
#   sources       its source files, from files()
#   dependencies  external libraries (optional)
#   is_loadable   true for a filter that uses only <hivemind/dns.h>, and becomes NAME.so (optional)
#
# Any other plugin is linked into dns.so, and its plugin.def adds rows to the server's tables
# (dns_processor/plugin_rows.def).
dns_plugin_libs = []
dns_plugin_rows = []
dns_plugin_macros = {}
loadable_dns_plugins = [] # folders below modules/
foreach plugin_name, requirements : dns_plugins
  foreach requirement : requirements
    if requirement not in dns_plugins
      error('DNS plugin "@0@" requires plugin "@1@"; add "@1@" or remove "@0@"'.format(plugin_name, requirement))
    endif
  endforeach
  plugin = {}
  subdir(plugin_name)
  if plugin.get('is_loadable', false)
    if get_option('modules') == ['all'] or plugin_name in get_option('modules')
      external_deps = plugin.get('dependencies', [])
      archive = static_library('hm_dns_' + plugin_name, plugin['sources'], dependencies: module_headers + external_deps)
      modules_so += shared_module(plugin_name, name_prefix: '', link_whole: archive, dependencies: external_deps,
        link_args: module_link + ['-Wl,--defsym=hm_dns_filter=hm_@0@_dns_filter'.format(plugin_name)],
        install: true, install_dir: modules_dir)
      module_dependency += {plugin_name: declare_dependency(link_with: archive, dependencies: module_deps + external_deps)}
      layout += 'modules/@0@.so=modules/dns/@0@.so'.format(plugin_name)
      loadable_dns_plugins += 'dns' / plugin_name
    endif
    continue
  endif
  dns_deps += plugin.get('dependencies', [])
  dns_plugin_libs += static_library('hm_dns_' + plugin_name, plugin['sources'], dependencies: module_headers + dns_deps)
  dns_plugin_rows += '#include "modules/dns/@0@/plugin.def"'.format(plugin_name)
  dns_plugin_macros += {'HM_DNS_WITH_' + plugin_name.to_upper(): true}
endforeach

# A released setting stays reserved when its plugin is deleted, so that the error can name the plugin.
reserved_keys = {
  'FILTER': ['acl', 'rrl', 'cookies', 'log', 'dnstap', 'chaos', 'nsid', 'near'],
  'SOURCE': ['file', 'secondary'],
  'ZONE': ['dnssec', 'transfer', 'update'],
}
foreach table, keys : reserved_keys
  foreach key : keys
    if key not in dns_plugins
      dns_plugin_rows += 'PLUGIN_@0@_KEY(HM_DNS_MISSING_KEY("@1@"))'.format(table, key)
    endif
  endforeach
endforeach
# Other nodes may use these plugins, so a build without them needs a replacement (dns_processor/role/missing_plugins.c).
foreach name : ['dnssec', 'secondary', 'keystore']
  if name not in dns_plugins
    dns_plugin_rows += 'PLUGIN_LATE_SUBSYSTEM(without_@0@)'.format(name)
  endif
endforeach
configure_file(input: 'enabled_plugins.def.in', output: 'enabled_plugins.def',
  configuration: {'ROWS': '\n'.join(dns_plugin_rows)})
configure_file(output: 'enabled_plugins.h', configuration: dns_plugin_macros)

# Node API symbols are resolved from the loading executable, as for the other modules.
dns_so = shared_module('dns', name_prefix: '', link_args: module_link, link_whole: dns_role_lib,
  link_with: [dns_lib] + dns_plugin_libs, dependencies: dns_deps, install: true, install_dir: modules_dir)

# Links the server into a test. The linker takes only the objects that the test needs.
dns = declare_dependency(link_with: [dns_role_lib, dns_lib] + dns_plugin_libs, include_directories: root,
  dependencies: [base, conf, service] + dns_deps)
