state_sources = files('allowed_vhosts.c', 'removal_brake.c', 'claim_table.c', 'consumers.c', 'join_rules.c', 'record_rules.c', 'lite_request_rules.c', 'vhost_grants.c',
  'conditional_write.c', 'feature_gate.c', 'feature_hold.c', 'members.c', 'module_records.c', 'host_addresses.c', 'records.c', 'record_lookups.c', 'scopes.c', 'vhost_reservations.c', 'removal_brake_shares.c', 'snapshot.c', 'retained_events.c', 'state.c', 'join_token_rules.c', 'view.c',
  'authorization.c', 'authorization_rules.c', 'admission_rules.c', 'name_lists.c', 'name_list_rules.c', 'revoke_rules.c')
state_sources += files('outage_records.c', 'outage_rules.c')
state_sources += files('declared_sites.c', 'site_changes.c', 'site_batch.c', 'site_preview.c', 'obsolete_rules.c', 'waiting_claims.c')
state_sources += files('control_release.c')
state_sources += files('departures.c', 'departure_rules.c')
state_sources += files('change_batch.c', 'standby_records.c', 'standby_rules.c')
state_lib = static_library('hm_state', state_sources,
  dependencies: [log, gossip, push])
state = declare_dependency(link_with: state_lib, dependencies: [log, gossip, push, conf])
