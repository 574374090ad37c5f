service_lib = static_library('hm_service', 'availability.c', 'availability_text.c', dependencies: wire)
service = declare_dependency(link_with: service_lib, dependencies: wire)
