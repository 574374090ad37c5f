tsig_vectors = custom_target('tsig_vectors', output: 'tsig_vectors.h', capture: true,
  command: [find_program('tsig_vectors.py')])

# The functions that test_catalog_growth.c counts or replaces.
counted_calls = []
foreach function : ['hm_message_decode_only', 'hm_name_equal_nocase', 'hm_addr_same_ip', 'hm_index_next', 'memmem',
                    'hm_dns_set_add', 'hm_dns_writer_put', 'hm_splice_instances_min']
  counted_calls += '-Wl,--wrap=' + function
endforeach

unit_tests += [
  ['dns_backends', files('test_dns_backends.c'), [dns_fixture]],
  ['dns_committed', files('test_dns_committed.c'), [dns_node]],
  ['dns_history', files('test_dns_history.c'), [dns]],
  ['dns_image', files('test_dns_image.c'), [dns]],
  ['dns_missing_plugins', files('test_dns_missing_plugins.c'), [dns_node]],
  ['dns_module', files('test_dns_module.c'), [dns_node]],
  ['dns_name', files('test_dns_name.c'), [dns, ldns]],
  ['dns_name_table', files('test_dns_name_table.c'), [dns]],
  ['dns_outdated_log', files('test_dns_outdated_log.c'), [dns_node]],
  ['dns_packet', files('test_dns_packet.c'), [dns_fixture]],
  ['dns_pairs', files('test_dns_pairs.c'), [dns, ldns]],
  ['dns_private_names', files('test_dns_private_names.c'), [dns]],
  ['dns_record_validation', files('test_dns_record_validation.c'), [dns]],
  ['dns_records', files('test_dns_records.c'), [dns_node]],
  ['dns_server', files('test_dns_server.c'), [dns_fixture, io]],
  ['dns_stores', files('test_dns_stores.c', 'dnssec_zone.c'), [dns_fixture]],
  ['dns_tsig', [files('test_dns_tsig.c'), tsig_vectors], [dns_fixture]],
  ['dns_writer', files('test_dns_writer.c'), [dns_fixture]],
  ['dns_zone', files('test_dns_zone.c'), [dns_fixture]],
  ['dns_zone_blocks', files('test_dns_zone_blocks.c'), [dns_node]],
  ['dns_zone_servers', files('test_dns_zone_servers.c'), [dns_node]],
  ['dnssec', files('test_dnssec.c', 'dnssec_zone.c'), [dns_fixture]],
  ['dnssec_nsec3', files('test_dnssec_nsec3.c', 'dnssec_zone.c'), [dns_fixture]],
  ['splices', files('test_splices.c'), [large_cluster_routes]],
]
if 'secondary' in dns_plugins and 'update' in dns_plugins
  unit_tests += [['dns_decoding', files('test_dns_decoding.c'), [dns]]]
endif
if 'update' in dns_plugins # a zone that accepts updates has images
  unit_tests += [
    ['catalog_growth', files('test_catalog_growth.c'), [large_cluster, declare_dependency(link_args: counted_calls)]],
    ['incremental_answers', files('test_incremental_answers.c'), [large_cluster]],
  ]
endif
