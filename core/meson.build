# The layers compile the few files that the lite client needs a second time, so that the linker can omit unused code.
# With sanitizers, the size is irrelevant, and optimizing the codec is the slowest step of the build.
lite_args = [get_option('b_sanitize') == 'none' ? '-Os' : '-O0', '-ffunction-sections', '-fdata-sections']

# One static library for each layer, lowest layer first.
subdir('include')
subdir('base')
subdir('conf')
subdir('wire')
subdir('service')
subdir('crypto')
subdir('effects')
subdir('gossip')
subdir('push')
subdir('log')
subdir('name_registry')
subdir('state')
subdir('output')
subdir('node')
subdir('io')
subdir('local_system')
subdir('cli')
subdir('lite')
subdir('libhivemind')
