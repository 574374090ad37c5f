service_sources = files(
  'availability.c',
  'availability_text.c',
  'check_tag.c',
  'dropped_settings.c',
  'rule_tags.c',
  'host_config.c',
  'instance_key.c',
  'instance_pager.c',
  'legacy_listing.c',
  'lost_check.c',
  'name_list.c',
  'service_rules.c',
  'site_declaration.c',
  'site_settings.c',
  'split_protocols.c',
  'tags.c',
  'traffic_split.c',
  'ttl_tag.c',
)
service_lib = static_library('hm_service', service_sources, dependencies: wire)
service = declare_dependency(link_with: service_lib, dependencies: wire)
