# The DNS server without its plugins. modules/dns/meson.build links both into dns.so.
urcu_qsbr = dependency('liburcu-qsbr', version: '>=0.12')
if get_option('b_sanitize') == 'thread'
  rcu_wrappers = []
  foreach function : ['barrier', 'call_rcu', 'quiescent_state', 'synchronize_rcu', 'thread_offline', 'unregister_thread']
    rcu_wrappers += '-Wl,--wrap=urcu_qsbr_' + function
  endforeach
  urcu_qsbr = declare_dependency(dependencies: urcu_qsbr, link_args: rcu_wrappers,
    link_with: static_library('hm_rcu_annotations', 'answers/rcu_annotations.c', dependencies: urcu_qsbr,
      include_directories: root))
endif
subdir('protocol')
ldns = dependency('ldns', version: '>=1.7.1')
dns_deps = [dns_protocol, role_support, urcu_qsbr, threads, sodium, ldns, jansson]

# The layers that do not need a node.
dns_sources = files(
  'answers/answer_map.c',
  'answers/changed_names.c',
  'answers/healthy_instances.c',
  'answers/image_changes.c',
  'answers/map_writer.c',
  'answers/name_pairs.c',
  'answers/name_table.c',
  'answers/ptr_records.c',
  'answers/rebuild_queue.c',
  'answers/rrset_builder.c',
  'answers/rrset_edit.c',
  'answers/service_labels.c',
  'answers/service_records.c',
  'answers/service_snapshot.c',
  'answers/service_splice.c',
  'answers/signed_images.c',
  'answers/tag_filter.c',
  'answers/zone_builder.c',
  'dnssec/key.c',
  'dnssec/nsec3.c',
  'dnssec/p256.c',
  'dnssec/signatures.c',
  'dnssec/signed_answer.c',
  'dnssec/signed_zone.c',
  'records/ldns_records.c',
  'records/occluded.c',
  'records/rdata_parser.c',
  'records/record_printer.c',
  'records/record_summary.c',
  'records/record_text.c',
  'records/record_validation.c',
  'records/static_records.c',
  'records/zone_content.c',
  'records/zone_image.c',
  'server/backend_response.c',
  'server/filter_chain.c',
  'server/filter_loader.c',
  'server/notify_handler.c',
  'server/private_names.c',
  'server/query_handler.c',
  'server/server.c',
  'server/socket.c',
  'server/socket_handover.c',
  'server/tcp.c',
  'server/tsig_handler.c',
  'server/udp.c',
  'settings/server_settings.c',
  'settings/zone_options.c',
  'settings/zone_settings.c',
  'settings/zone_timers.c',
  'wire/compression.c',
  'wire/counters.c',
  'wire/name.c',
  'wire/packet.c',
  'wire/record_types.c',
  'wire/tsig.c',
  'wire/tsig_keys.c',
)
dns_lib = static_library('hm_dns', dns_sources, dependencies: module_headers + dns_deps)

# The dns role. subsystems.c lists its components; tests may link a different list.
dns_role_sources = files(
  'adapter/catalog_sync.c',
  'adapter/cluster_view.c',
  'adapter/consul_names.c',
  'adapter/outdated_log.c',
  'adapter/record_synthesis.c',
  'adapter/role_records.c',
  'commands/commit_command.c',
  'commands/query_command.c',
  'commands/record_batch.c',
  'commands/record_commands.c',
  'commands/serial_command.c',
  'commands/zones_command.c',
  'role/added_records/import_requests.c',
  'role/added_records/record_requests.c',
  'role/added_records/record_rules.c',
  'role/added_records/shadowed_records.c',
  'role/answer_explanation.c',
  'role/control_side.c',
  'role/dns_role.c',
  'role/filter_settings.c',
  'role/listen_addresses.c',
  'role/machine_addresses.c',
  'role/metrics.c',
  'role/missing_plugins.c',
  'role/peers.c',
  'role/private_zones.c',
  'role/replies.c',
  'role/subsystems.c',
  'role/transfer_states.c',
  'role/zone_images/committed_hosts.c',
  'role/zone_images/committed_zones.c',
  'role/zone_images/zone_history.c',
  'role/zone_images/zone_image_builder.c',
  'role/zone_records.c',
  'role/zones/applied_values.c',
  'role/zones/applied_zones.c',
  'role/zones/commit_requests.c',
  'role/zones/configured_zones.c',
  'role/zones/delegations.c',
  'role/zones/serials.c',
  'role/zones/zone_blocks.c',
  'role/zones/zone_requests.c',
  'role/zones/zone_servers.c',
  'role/zones/zone_settings_sync.c',
)
dns_role_lib = static_library('hm_dns_role', dns_role_sources, dependencies: module_headers + dns_deps)

# Control nodes load this file instead of dns.so, and so do not need the libraries of the server.
dns_control_objects = [dns_role_lib.extract_objects('role/control_side.c'),
  dns_lib.extract_objects('records/record_summary.c', 'records/static_records.c', 'wire/name.c', 'wire/record_types.c')]
dns_control_so = shared_module('dns.control', objects: dns_control_objects,
  name_prefix: '', link_args: control_side_link, dependencies: jansson, install: true, install_dir: modules_dir)
