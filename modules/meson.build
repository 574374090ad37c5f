# The modules of this tree, each with the modules that it requires. A module is the folder modules/KIND/NAME (see
# README.md), and this line is its only mention outside of the folder. List a module after those that it requires.
available_modules = {
  'auth': [],
  'control': [],
  'host': [],
  'log': [],
  'setup': ['control'],
  'doctor': [],
  'http': [],
  'autoscaler': [],
  'consul': ['http'],
  'containers': [],
  'dc': [],
  'dns_admin': [],
  'names': [],
  'nginx': [],
  'store': [],
  'vip': [],
}
module_kinds = ['roles', 'extensions', 'middleware', 'commands'] # dns/ has its own list
essential_modules = ['auth', 'control', 'host', 'log', 'nginx']
required_modules = essential_modules + ['setup', 'doctor', 'dns_admin'] # built regardless of -Dmodules

requested_modules = get_option('modules') == ['all'] ? available_modules.keys() : get_option('modules')
foreach name : requested_modules
  is_loadable_dns_plugin = import('fs').is_dir('dns' / name) and not import('fs').exists('dns' / name / 'plugin.def')
  if name not in available_modules and not is_loadable_dns_plugin
    error('-Dmodules: unknown module "@0@"; the available modules are: @1@'.format(name, ', '.join(available_modules.keys())))
  endif
endforeach
selected_modules = []
module_folders = {} # for each selected module, its folder below modules/
foreach name, requirements : available_modules
  if name in required_modules or name in requested_modules
    foreach requirement : requirements
      if requirement not in selected_modules
        error('-Dmodules: module "@0@" requires module "@1@"; add "@1@" or remove "@0@"'.format(name, requirement))
      endif
    endforeach
    foreach kind : module_kinds
      if import('fs').exists(kind / name / 'meson.build')
        module_folders += {name: kind / name}
      endif
    endforeach
    if name not in module_folders
      error('module "@0@" has no file modules/KIND/@0@/meson.build; the kinds are: @1@'.format(name, ', '.join(module_kinds)))
    endif
    selected_modules += name
  endif
endforeach

# The libraries of the modules. Each shared object links its own copy of the objects that it needs.
subdir('lib')
subdir('sites')

# The program links these commands instead of loading them, so they start quickly, and no plugin can replace them.
# Each folder defines the library NAME_commands_lib.
linked_commands = []
foreach name : ['services', 'events', 'logs', 'authorization', 'node']
  subdir('commands' / name)
  linked_commands += get_variable(name + '_commands_lib')
endforeach

# modules/KIND/NAME/meson.build sets the dictionary `module`:
#
#   sources           its source files, from files()
#   dependencies      external libraries (optional)
#   exports           what it defines besides hm_NAME_module; 'commands' exports hm_NAME_commands as hm_commands (optional)
#   control_side      the source file that defines hm_NAME_control_hooks (default: control_side.c)
#   runs_in_node      false if it is neither a role nor a middleware, and so has no hm_NAME_module (optional)
#   static_link_args  the external libraries that the static program needs for it (optional)
#
# Each module becomes the shared object build/modules/NAME.so, and an archive for the programs that link it instead
# (the static program, the simulator and unit tests; see modules.h).
#
# A module that exports control_hooks also becomes NAME.control.so, which every control node loads. The linker takes
# only the objects and libraries that the hooks need, so keep the control side in source files of its own.
modules_so = []
module_sources = {}
module_libs = {}
module_dependency = {} # links one module into a test
modules_static_link_args = []
module_list = ['MODULE(dns)'] # linked in modules/dns/
foreach module_name : selected_modules
  module = {}
  subdir(module_folders[module_name])
  external_deps = module.get('dependencies', [])
  export_args = []
  foreach export : (module.get('runs_in_node', true) ? ['module'] : []) + module.get('exports', [])
    symbol = 'hm_@0@_@1@'.format(module_name, export)
    export_args += '-Wl,--defsym=hm_@0@=@1@'.format(export, symbol)
    modules_static_link_args += '-Wl,--undefined=' + symbol
  endforeach
  archive = static_library('hm_module_' + module_name, module['sources'], dependencies: module_headers + external_deps,
    c_args: section_args)
  modules_so += shared_module(module_name, name_prefix: '', link_whole: archive, link_args: module_link + export_args,
    dependencies: external_deps, install: true, install_dir: modules_dir)
  if 'control_hooks' in module.get('exports', [])
    modules_so += shared_module(module_name + '.control',
      module_folders[module_name] / module.get('control_side', 'control_side.c'), name_prefix: '', link_with: archive,
      link_args: control_side_link + ['-Wl,--defsym=hm_control_hooks=hm_@0@_control_hooks'.format(module_name)],
      dependencies: module_headers + external_deps, install: true, install_dir: modules_dir)
  endif
  module_sources += {module_name: module['sources']}
  module_libs += {module_name: archive}
  module_dependency += {module_name: declare_dependency(link_with: archive, dependencies: module_deps + external_deps)}
  modules_static_link_args += module.get('static_link_args', [])
  module_list += 'MODULE(' + module_name + ')'
endforeach
configure_file(output: 'module_list.h', configuration: {'HM_MODULE_LIST': ' '.join(module_list)})

# Links the essential modules and the node into a test.
essential_dependencies = []
foreach name : essential_modules
  essential_dependencies += module_dependency[name]
endforeach
modules = declare_dependency(dependencies: essential_dependencies + [node, output, declare_dependency(link_with: io_lib)])

# The program loads whatever is in build/modules, so remove the modules that an earlier configuration built.
# The links of `layout` are created again afterwards.
meson.add_postconf_script('sh', '-c', '''
  cd "$MESON_BUILD_ROOT/modules" || exit 1
  for file in *.so; do
    case " $* " in *" ${file%%.*} "*) ;; *) rm -f "$file" ;; esac
  done
''', 'prune', selected_modules)
