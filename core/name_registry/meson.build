names_sources = files('names.c', 'map.c')
# The names module links this archive, and resolves the lower layers in the program.
names_lib = static_library('hm_names', names_sources, dependencies: log.partial_dependency(compile_args: true, includes: true))
names = declare_dependency(link_with: names_lib, dependencies: log)
