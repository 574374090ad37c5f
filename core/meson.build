# The layers compile the few files that the lite client needs a second time, so that the linker can omit unused code.
lite_args = ['-Os', '-ffunction-sections', '-fdata-sections']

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
subdir('machine')
subdir('cli')
subdir('lite')
subdir('libhivemind')
