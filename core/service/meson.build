service_lib = static_library('hm_service', 'availability.c', 'availability_text.c', 'instance_pager.c', 'legacy_listing.c',
  dependencies: wire)
service = declare_dependency(link_with: service_lib, dependencies: wire)
