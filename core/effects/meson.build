effects_sources = files(
  'effect.c',
)
effects_lib = static_library('hm_effects', effects_sources, dependencies: wire)
effects = declare_dependency(link_with: effects_lib, dependencies: wire)
