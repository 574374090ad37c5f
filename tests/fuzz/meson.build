# Every fuzz_NAME.c here is the libFuzzer program NAME over the inputs in NAME.tar. Modules add their own fuzzers to
# the list. `./build.sh fuzz NAME` runs one fuzzer, and the tests run all.
fuzz_deps = [ldns, cmocka, jansson, resolv, base, wire, wire_random, engine, state, node, conf, io, embed, modules, dns,
  dns_filters, show, machine, setup_machine, ngx_table]
fuzz_more = {
  'data_directory': files('../unit/journal_disk.c'),
  'lite': files('../../core/lite/lease.c'),
  'commands': [cli_files, module_sources['control'], module_sources.get('names', [])], # the whole program, with main() renamed
}
fuzz_libraries = {'commands': [control_restore], 'dns_conf': [dns_node], 'dns_role': [dns_node]}
foreach source : run_command('sh', '-c', 'ls fuzz_*.c', check: true).stdout().split()
  name = source.substring(5, -2)
  fuzzers += [[name, [files(source), fuzz_more.get(name, [])], fuzz_libraries.get(name, [])]]
endforeach
foreach row : fuzzers
  executable('fuzz_' + row[0], row[1], dependencies: row[2] + fuzz_deps,
    c_args: row[0] == 'commands' ? '-Dmain=run_hivemind' : [], link_args: '-fsanitize=fuzzer')
endforeach
