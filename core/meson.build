# The layers compile the few files that the lite client needs a second time, so that the linker can omit unused code.
# With sanitizers, the size is irrelevant, and optimizing the codec is the slowest step of the build.
lite_args = [get_option('b_sanitize') == 'none' ? '-Os' : '-O0', '-ffunction-sections', '-fdata-sections']

# One static library for each layer, lowest layer first.
subdir('include')
subdir('base')
subdir('conf')
subdir('wire')
subdir('service')
subdir('sites')
subdir('crypto')
subdir('effects')
subdir('gossip')
subdir('push')
subdir('log')
subdir('name_registry')
subdir('state')
subdir('node')
subdir('io')

# A module resolves the node's functions in the program that loads it, so it takes only the core's headers.
module_deps = [base, wire, service, site_rules, crypto, conf]
module_headers = []
foreach dep : module_deps
  module_headers += dep.partial_dependency(compile_args: true, includes: true)
endforeach
jansson = dependency('jansson', version: '>=2.13')
subdir('role_support')
subdir('plugin_host')
subdir('programs')
