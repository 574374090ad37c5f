node_sources = files(
  'shared/act_queue.c', 'shared/node_permissions.c', 'shared/data_directory.c', 'shared/envelope.c', 'shared/receivers.c',
  'shared/policy.c', 'shared/inbound_policy.c', 'shared/data_format.c', 'shared/peers.c', 'shared/phase.c',
  'shared/incoming_requests.c', 'shared/roles.c', 'shared/generation.c', 'shared/outgoing_requests.c',
  'shared/trusted_nodes.c', 'member/follow_trust.c', 'control/key_commands.c',
  'control/root_key_transfer.c',
  'catalog/catalog.c', 'catalog/service_changes.c', 'catalog/host_table.c', 'catalog/instances.c', 'catalog/module_hosts.c', 'catalog/packed_services.c', 'catalog/service_index.c', 'catalog/service_counts.c', 'catalog/lost_services.c',
  'host/own_services.c', 'host/serving_report.c',
  'consumer/first_copy.c', 'consumer/suspicion_hints.c', 'consumer/kept_state.c', 'consumer/lite_hosts.c', 'consumer/pushed_services.c',
  'logs/backup.c', 'logs/backup_check.c', 'logs/log_admin.c', 'logs/log_requests.c', 'logs/consul_sessions.c', 'logs/log_clock.c', 'logs/log_records.c', 'logs/log_reads.c', 'logs/named_logs.c', 'logs/choose_voters.c',
  'control/event_log.c', 'control/control_status.c', 'control/join_reply.c', 'control/founding.c',
  'control/founding_status.c', 'control/join_requests.c',
  'accidents/refuse_changed_address.c', 'accidents/dropped_role.c', 'accidents/lost_voters.c', 'accidents/missed_events.c', 'accidents/moved_voters.c',
  'control/proposals.c', 'control/joiner_reach.c',
  'control/recovery.c', 'control/restore.c', 'accidents/other_cluster.c', 'accidents/roll_call.c',
  'disk_failures.c', 'accidents/outdated_disk.c', 'control/propose_removals.c',
  'member/user_events.c', 'member/feeds.c', 'member/feed_checks.c', 'member/follow_recovery.c', 'member/slice_refresh.c', 'member/joining.c',
  'member/feature_level.c', 'member/membership.c',
  'member/readiness.c', 'member/known_members.c', 'member/join_tokens.c',
  'why_checks_fail.c', 'status_and_lists.c', 'health_text.c', 'dispatch.c', 'tell_parts_of_event.c', 'run_and_stop.c', 'metrics.c', 'module_cluster.c', 'module_requests.c', 'modules.c', 'parts.c', 'connectivity.c', 'role_messages.c', 'start.c')
node_lib = static_library('hm_node', node_sources, dependencies: [state, engine, conf])
node = declare_dependency(link_with: node_lib, dependencies: [state, engine, conf])
