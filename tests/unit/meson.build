tsig_vectors = custom_target('tsig_vectors', output: 'tsig_vectors.h', capture: true,
  command: [find_program('tsig_vectors.py')])

# What test.h says of a program's tests.
unit_test = declare_dependency(dependencies: cmocka,
  link_with: static_library('unit_test', 'test.c', dependencies: [base, cmocka]))

# name, sources, what it links: one row a test program.
unit_tests = [
  ['backup', ['test_backup.c'], [node]],
  ['base', ['test_base.c'], [base]],
  ['brake', ['test_brake.c'], [state]],
  ['catalog', ['test_catalog.c'], [node, wire_random]],
  ['client', ['test_client.c'], [log]],
  ['command_runner', ['test_command_runner.c', '../../core/io/command_runner.c'], [base]],
  ['conf', ['test_conf.c'], [modules, show]],
  ['conf_errors', ['test_conf_errors.c'], [modules]],
  ['control', ['test_control.c'], [io]],
  ['dc_list', ['test_dc_list.c'], [modules]],
  ['dns_committed', ['test_dns_committed.c'], [dns_node]],
  ['dns_decoding', ['test_dns_decoding.c'], [dns]],
  ['dns_filters', ['test_dns_filters.c'], [dns_filters]],
  ['dns_form', ['test_dns_form.c'], [dns]],
  ['dns_history', ['test_dns_history.c'], [dns]],
  ['dns_image', ['test_dns_image.c'], [dns]],
  ['dns_keys', ['test_dns_keys.c'], [dns_node]],
  ['dns_module', ['test_dns_module.c'], [dns_node]],
  ['dns_name', ['test_dns_name.c'], [dns, ldns]],
  ['dns_name_table', ['test_dns_name_table.c'], [dns]],
  ['dns_zone_servers', ['test_dns_zone_servers.c'], [dns_node]],
  ['dns_packet', ['test_dns_packet.c'], [dns_fixture]],
  ['dns_received', ['test_dns_received.c'], [dns, ldns]],
  ['dns_records', ['test_dns_records.c'], [dns_node]],
  ['dns_secondaries', ['test_dns_secondaries.c'], [dns]],
  ['dns_server', ['test_dns_server.c'], [dns_fixture, io]],
  ['dns_transfer', ['test_dns_transfer.c'], [dns_fixture]],
  ['dns_tsig', ['test_dns_tsig.c', tsig_vectors], [dns_fixture]],
  ['dns_updates', ['test_dns_updates.c'], [dns_node]],
  ['dns_stores', ['test_dns_stores.c', 'dnssec_zone.c'], [dns_fixture]],
  ['dns_pairs', ['test_dns_pairs.c'], [dns, ldns]],
  ['dns_writer', ['test_dns_writer.c'], [dns_fixture]],
  ['dns_zone', ['test_dns_zone.c'], [dns_fixture]],
  ['dns_zone_file', ['test_dns_zone_file.c'], [dns, ldns]],
  ['dns_zone_blocks', ['test_dns_zone_blocks.c'], [dns_node]],
  ['dnssec', ['test_dnssec.c', 'dnssec_zone.c'], [dns_fixture]],
  ['dnssec_nsec3', ['test_dnssec_nsec3.c', 'dnssec_zone.c'], [dns_fixture]],
  ['embed', ['test_embed.c', 'embed_world.c'], [embed, wire_random]],
  ['embed_closing', ['test_embed_closing.c', 'embed_world.c'], [embed]],
  ['embed_names', ['test_embed_names.c', 'embed_world.c'], [embed]],
  ['engines_hostile', ['test_engines_hostile.c'], [engine]],
  ['enrollment', ['test_enrollment.c'], [io]],
  ['failure_decision', ['test_failure_decision.c'], [engine]],
  ['feed', ['test_feed.c'], [engine]],
  ['backup_fetch', ['test_backup_fetch.c'], [node_cluster]],
  ['founding', ['test_founding.c'], [node_cluster]],
  ['frame_stream', ['test_frame_stream.c'], [dns]],
  ['generations', ['test_generations.c'], [node_cluster]],
  ['peer_seal', ['test_peer_seal.c'], [wire]],
  ['permissions', ['test_permissions.c'], [node_cluster]],
  ['vhost_grants', ['test_vhost_grants.c', 'state_fixture.c'], [state]],
  ['http', ['test_http.c'], [modules]],
  ['http_limits', ['test_http_limits.c'], [http]],
  ['http_rights', ['test_http_rights.c'], [http]],
  ['http_server', ['test_http_server.c'], [http]],
  ['http_routes', ['test_http_routes.c'], [http]],
  ['idle_logs', ['test_idle_logs.c'], [log]],
  ['io_disk', ['test_io_disk.c'], [io]],
  ['io_net', ['test_io_net.c'], [io]],
  ['join_batch', ['test_join_batch.c'], [engine]],
  ['journal', ['test_journal.c', 'journal_disk.c', 'journal_model.c'], [engine]],
  ['journal_beside', ['test_journal_beside.c', 'journal_disk.c', 'journal_model.c'], [engine]],
  ['journal_reuse', ['test_journal_reuse.c', 'journal_disk.c', 'journal_model.c'], [engine]],
  ['keepalive', ['test_keepalive.c'], [engine]],
  ['lite_keeper', ['test_lite_keeper.c', '../../core/lite/lease.c'], [engine, state]],
  ['lite_answers', ['test_lite_answers.c'], [engine]],
  ['kept_entries', ['test_kept_entries.c'], [log]],
  ['lite_lease', ['test_lite_lease.c', '../../core/lite/lease.c'], [engine]],
  ['log', ['test_log.c'], [io]],
  ['log_calls', ['test_log_calls.c'], [node_cluster]],
  ['machine', ['test_machine.c'], [machine]],
  ['forged_records', ['test_forged_records.c'], [state]],
  ['members', ['test_members.c'], [state]],
  ['metrics', ['test_metrics.c'], [wire]],
  ['module_auth', ['test_module_auth.c', 'module_fixture.c'], [modules]],
  ['module_host', ['test_module_host.c', 'module_fixture.c'], [modules]],
  ['module_host_checks', ['test_module_host_checks.c', 'module_fixture.c'], [modules]],
  ['module_autoscaler', ['test_module_autoscaler.c', 'module_fixture.c'], [modules]],
  ['module_vip', ['test_module_vip.c', 'module_fixture.c'], [modules]],
  ['module_node', ['test_module_node.c'], [modules]],
  ['names', ['test_names.c'], [modules]],
  ['ngx_balance', ['test_ngx_balance.c'], [ngx_table, base]],
  ['ngx_counts', ['test_ngx_counts.c'], [ngx_table, base]],
  ['ngx_routes', ['test_ngx_routes.c'], [ngx_table, node]],
  ['ngx_sessions', ['test_ngx_sessions.c'], [ngx_table, base]],
  ['ngx_table', ['test_ngx_table.c'], [ngx_table, base]],
  ['node', ['test_node.c'], [node_cluster]],
  ['node_consumer', ['test_node_consumer.c', 'consumer_world.c'], [node]],
  ['node_events', ['test_node_events.c'], [node_cluster]],
  ['node_hostile', ['test_node_hostile.c'], [node, wire_random]],
  ['node_joins', ['test_node_joins.c'], [node_cluster]],
  ['node_leave', ['test_node_leave.c'], [node_cluster]],
  ['node_place', ['test_node_place.c'], [node_cluster]],
  ['node_phase', ['test_node_phase.c'], [node_cluster]],
  ['node_required', ['test_node_required.c'], [node_cluster]],
  ['own_address', ['test_own_address.c'], [io]],
  ['participant', ['test_participant.c'], [log]],
  ['posts', ['test_posts.c'], [io]],
  ['quote', ['test_quote.c'], [modules, machine]],
  ['raft', ['test_raft.c', 'raft_cluster.c'], [engine, wire_random]],
  ['raft_clock', ['test_raft_clock.c'], [engine]],
  ['raft_voters', ['test_raft_voters.c'], [engine]],
  ['policy', ['test_policy.c', 'policy_matrix.c'], [node_cluster, wire_random]],
  ['quotas', ['test_quotas.c'], [node_cluster]],
  ['receivers', ['test_receivers.c'], [io]],
  ['reconcile', ['test_reconcile.c'], [engine]],
  ['recovery', ['test_recovery.c', 'journal_disk.c'], [node_cluster]],
  ['rings', ['test_rings.c'], [engine]],
  ['role_asks', ['test_role_asks.c'], [modules, node_cluster]],
  ['secure_admission', ['test_secure_admission.c'], [node_cluster]],
  ['secure_images', ['test_secure_images.c'], [node_cluster]],
  ['secure_events', ['test_secure_events.c'], [node_cluster]],
  ['secure_services', ['test_secure_services.c'], [node_cluster]],
  ['secure_devices', ['test_secure_devices.c'], [node_cluster]],
  ['secure_views', ['test_secure_views.c'], [node_cluster]],
  ['secure_members', ['test_secure_members.c'], [node_cluster]],
  ['seal', ['test_seal.c'], [wire]],
  ['sessions', ['test_sessions.c'], [state]],
  ['show', ['test_show.c'], [show]],
  ['slice', ['test_slice.c'], [engine]],
  ['committed', ['test_committed.c', 'state_fixture.c'], [state]],
  ['state', ['test_state.c', 'state_fixture.c'], [state]],
  ['state_admission', ['test_state_admission.c'], [state]],
  ['state_zones', ['test_state_zones.c', 'state_fixture.c'], [state]],
  ['store_replica', ['test_store_replica.c'], [store]],
  ['merge_rows', ['test_merge_rows.c'], [store]],
  ['swim', ['test_swim.c'], [engine]],
  ['swim_presumed', ['test_swim_presumed.c'], [engine]],
  ['swim_refusals', ['test_swim_refusals.c'], [engine]],
  ['token', ['test_token.c'], [wire]],
  ['transport', ['test_transport.c'], [io]],
  ['transport_limits', ['test_transport_limits.c'], [io]],
  ['transport_signed', ['test_transport_signed.c'], [io]],
  ['wire', ['test_wire.c'], [wire_random]],
]
# The tests' own code is not optimized, because optimizing it takes longer than running it.
foreach t : unit_tests
  program = executable('test_' + t[0], t[1], dependencies: t[2] + [unit_test], override_options: ['optimization=0'])
  test(t[0], fewer_rights, args: program, suite: 'unit', timeout: 90)
  quick_tests += program
endforeach

test_handshake_vectors = executable('test_handshake_vectors', 'test_handshake_vectors.c',
  c_args: '-DSPECIFICATION="' + meson.project_source_root() / 'docs/internals/wire-format.md"',
  dependencies: [wire, unit_test])
test('handshake_vectors', test_handshake_vectors, suite: 'unit')
quick_tests += test_handshake_vectors

print_protocol = executable('print_protocol', 'print_protocol.c', dependencies: io)
test('protocol', fewer_rights, suite: 'unit', args: [print_protocol, files('../../docs/internals/protocol.md')])
quick_tests += print_protocol

print_policy = executable('print_policy', 'print_policy.c', dependencies: [node, io])
test('policy_page', fewer_rights, suite: 'unit', args: [print_policy, files('../../docs/security/policy.md')])
quick_tests += print_policy

# The Raft engine once more, with its planted bugs.
raft_sources = [
  'raft.c',
  'raft_invariants.c',
  'raft_log_time.c',
  'raft_rollback_guard.c',
  'raft_log.c',
  'raft_peers.c',
  'raft_persist.c',
  'raft_read.c',
  'raft_replicate.c',
  'raft_snapshot.c',
  'raft_vote.c',
  'raft_voters.c',
]
raft_planted = []
foreach source : raft_sources
  raft_planted += files('../../core/engine' / source)
endforeach
if get_option('b_sanitize') == 'none'
  test_raft_planted = executable('test_raft_planted', 'test_raft_planted.c', 'raft_cluster.c',
    '../../core/engine/effect.c', planted.process(raft_planted), c_args: '-DHM_PLANTED',
    dependencies: [wire, unit_test])
  test('raft_planted', test_raft_planted, suite: 'plain_simulations', timeout: 120)
  plain_tests += test_raft_planted

  # The enforcement of the policy once more, with its planted bugs. These objects take the place of
  # those in the node's library.
  policy_planted = files('../../core/node/dispatch.c', '../../core/node/runtime/policy.c',
    '../../core/node/runtime/inbound_policy.c', '../../core/node/runtime/node_permissions.c',
    '../../core/node/runtime/send_policy.c')
  test_policy_planted = executable('test_policy_planted', 'test_policy_planted.c', 'policy_matrix.c',
    planted.process(policy_planted), c_args: '-DHM_PLANTED',
    dependencies: [node_cluster, wire_random, unit_test])
  test('policy_planted', test_policy_planted, suite: 'plain_simulations', timeout: 120)
  plain_tests += test_policy_planted
endif

# Loads the modules instead of linking them; what they call is found in the program.
test_module_load = executable('test_module_load', 'test_module_load.c',
  c_args: '-DMODULES="' + meson.project_build_root() / 'modules"', export_dynamic: true,
  link_whole: [base_lib, wire_lib, engine_lib, log_lib, state_lib, conf_lib, node_lib, io_lib],
  dependencies: [io, unit_test, meson.get_compiler('c').find_library('dl', required: false)])
test('module_load', test_module_load, depends: modules_so, suite: 'unit')
quick_tests += test_module_load
