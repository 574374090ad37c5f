node_sources = files(
  'runtime/io_queue.c', 'runtime/node_permissions.c', 'runtime/data_directory.c', 'runtime/envelope.c', 'runtime/send_policy.c',
  'runtime/policy.c', 'runtime/inbound_policy.c', 'runtime/data_format.c', 'runtime/peers.c', 'runtime/phase.c', 'runtime/store_write_order.c',
  'runtime/incoming_requests.c', 'runtime/roles.c', 'runtime/generation.c', 'runtime/outgoing_requests.c',
  'runtime/trusted_nodes.c', 'member/trust_sync.c', 'control/key_commands.c',
  'control/root_key_transfer.c',
  'catalog/catalog.c', 'catalog/service_changes.c', 'catalog/host_table.c', 'catalog/instances.c', 'catalog/module_hosts.c', 'catalog/packed_services.c', 'catalog/service_index.c', 'catalog/setting_conflicts.c', 'catalog/service_counts.c', 'catalog/lost_services.c',
  'catalog/lost_sites.c', 'catalog/outages.c',
  'host/local_services.c', 'host/propagation_report.c',
  'consumer/initial_sync.c', 'consumer/initial_sync_status.c', 'consumer/suspicion_hints.c', 'consumer/state_cache.c', 'consumer/lite_hosts.c', 'consumer/pushed_services.c',
  'logs/backup.c', 'logs/backup_check.c', 'logs/leader_queries.c', 'logs/log_admin.c', 'logs/log_requests.c', 'logs/log_clock.c', 'logs/log_records.c', 'logs/log_reads.c', 'logs/named_logs.c', 'logs/voter_selection.c',
  'control/event_log.c', 'control/event_log_timers.c', 'control/control_status.c', 'control/join_reply.c', 'control/cluster_bootstrap.c',
  'control/cluster_bootstrap_status.c', 'control/join_requests.c',
  'failure_handling/clone_detection.c', 'failure_handling/voter_demotion.c', 'failure_handling/lost_voters.c', 'failure_handling/missed_events.c', 'failure_handling/moved_voters.c',
  'control/control_sides.c', 'control/proposals.c', 'control/join_reachability.c',
  'control/recovery.c', 'control/restore.c', 'failure_handling/split_brain.c', 'failure_handling/liveness_sweep.c',
  'disk_failures.c', 'failure_handling/stale_data_directory.c', 'control/member_removal.c',
  'member/user_events.c', 'member/feeds.c', 'member/feed_checks.c', 'member/generation_change.c', 'member/view_refresh.c', 'member/joining.c',
  'member/feature_level.c', 'member/membership.c',
  'member/readiness.c', 'member/known_members.c', 'member/join_tokens.c', 'member/name_list_requests.c',
  'instance_listing.c', 'instance_pages.c', 'listing_queue.c', 'member_listing.c',
  'check_status_query.c', 'query_handlers.c', 'health_text.c', 'dispatch.c', 'event_dispatch.c', 'lifecycle.c', 'metrics.c', 'module_availability.c', 'module_cluster.c', 'module_requests.c', 'modules.c', 'subsystems.c', 'connectivity.c', 'request_table.c', 'role_messages.c', 'startup.c')
node_lib = static_library('hm_node', node_sources, dependencies: [state, service, conf])
node = declare_dependency(link_with: node_lib, dependencies: [state, service, conf])
