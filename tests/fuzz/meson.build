# Every fuzz_NAME.c here is the libFuzzer program NAME over the inputs in NAME.tar. Modules add their own fuzzers to
# the list. `./build.sh fuzz NAME` runs one fuzzer. In gcc's build with sanitizers, corpus_replay.c replaces libFuzzer.
fuzz_deps = [ldns, cmocka, jansson, base, wire, wire_random, state, node, conf, io, embed, modules, dns,
  output, machine, machine_inspection, ngx_table]
fuzz_more = {
  'data_directory': files('../unit/journal_disk.c'),
  'lite': files('../../core/programs/lite/lease.c'),
  'traffic': files('../../modules/sites/traffic/traffic_sums.c'),
  'commands': [module_sources['control'], module_sources.get('names', [])],
}
fuzz_libraries = {'commands': [declare_dependency(link_with: linked_commands), program_deps, connection_probe, site_requests],
  'dns_conf': [dns_node], 'dns_role': [dns_node], 'site_file': [site_operations]}
# These fuzzers test the DNS server together with several plugins.
fuzz_dns_plugins = {
  'dns': ['acl', 'chaos', 'cookies', 'log', 'nsid', 'rrl', 'transfer'],
  'dns_conf': ['secondary', 'transfer', 'update'],
  'dns_role': ['dnssec', 'import', 'update'],
}
foreach source : run_command('sh', '-c', 'ls fuzz_*.c', check: true).stdout().split()
  name = source.substring(5, -2)
  is_buildable = true
  foreach requirement : fuzz_dns_plugins.get(name, [])
    is_buildable = is_buildable and requirement in dns_plugins
  endforeach
  if is_buildable
    fuzzers += [[name, [files(source), fuzz_more.get(name, [])], fuzz_libraries.get(name, [])]]
  endif
endforeach
if get_option('fuzz')
  fuzz_driver = declare_dependency(link_args: '-fsanitize=fuzzer')
else
  fuzz_driver = declare_dependency(link_whole: static_library('corpus_replay', 'corpus_replay.c'))
endif
foreach row : fuzzers
  program = executable('fuzz_' + row[0], row[1], dependencies: row[2] + fuzz_deps + fuzz_driver,
    override_options: get_option('fuzz') ? [] : ['optimization=0'])
  test('corpus_' + row[0], files('replay.sh'), args: [row[0], program], suite: 'corpus', timeout: 120)
endforeach
