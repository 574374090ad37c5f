# pytest discovers the Python tests (pytest.ini). These are the suites of the other tests, and the tiers that run them
# (runner/tiers.py):
#
#   suite                build without sanitizers   build with sanitizers
#   unit, scenario, sim  quick                      integration
#   seeds                quick                      full                   a few seeds of each simulation
#   first_seeds                                     integration            the first of these seeds
#   slow                 integration                full                   several seconds of CPU time without sanitizers
#   corpus                                          integration            the saved inputs of the fuzzers
#   plain                integration                                       needs Debian's nginx, or measures time
#   plain_simulations    integration                                       more seeds, and planted bugs
#   full_simulations     full                                              many seeds, and sim_planted
#   long_simulations     soak                                              thousands of seeds, or of nodes
#
# A test that needs the machine to itself sets `is_parallel: false`. The runner does not support `should_fail`.
drop_capabilities = find_program('drop_capabilities.sh') # wraps C and shell tests; system/isolation.py applies it to Python tests
exe_wrapper = files('exe_wrapper.sh')

# The lists to which the folders of tests/ and modules/KIND/NAME/tests/ add their tests.
#
# Rows [name, sources, dependencies]; the program is build/tests/unit/test_NAME.
unit_tests = []
wire_vectors = declare_dependency(sources: files('unit/crypto/vectors.c'), dependencies: sodium,
  compile_args: '-DSPECIFICATION="' + meson.project_source_root() / 'docs/internals/wire-format.md"')
# Rows [name, sources, dependencies]; the program is build-fuzz/tests/fuzz/fuzz_NAME, its corpus NAME.tar.
fuzzers = []
# Rows [name, sources, dependencies]; the program is build/tests/bench/NAME.
bench_programs = []
# For each module that defines sim_NAME_suite (tests/sim/run.h), a dictionary:
#   sources, dependencies  its part of the simulator
#   planted                its planted.txt, if it has one
#   seeds                  for each of its kinds, the number of seeds in the quick tier, the full tier and the soak
#   runs                   further tests: rows [name, arguments of the simulator, suite]
simulations = {}
quick_tests = [] # programs that the quick tier needs besides the product
plain_tests = [] # programs and libraries that the other tiers need besides the product

# Code that several tests share is compiled once.
cmocka = dependency('cmocka', required: false)
if cmocka.found()
  dns_fixture = declare_dependency(dependencies: [dns, ldns],
    link_with: static_library('dns_fixture', 'unit/dns/dns_fixture.c', dependencies: [dns, ldns, cmocka]))
  node_cluster = declare_dependency(dependencies: node,
    link_with: static_library('node_cluster', 'unit/node_cluster.c', dependencies: [node, cmocka]))
  # The dns role with a simulated node. It is linked whole, so that the real node's functions are not used instead.
  dns_node = declare_dependency(dependencies: [dns_fixture, io, state],
    link_whole: static_library('dns_node', 'unit/dns/dns_node.c', dependencies: [dns_fixture, io, state, cmocka]))
else
  # Lets the rows that name these libraries be evaluated; no unit test is built.
  dns_fixture = []
  node_cluster = []
  dns_node = []
endif
# A real leader with the dns role and thousands of hosts.
large_cluster = declare_dependency(dependencies: [dns, node, io],
  link_with: static_library('large_cluster', 'unit/dns/large_cluster.c', dependencies: [dns, node, io]))
# Compares splices with rebuilds, counts them, and lowers their threshold.
splice_oracle = declare_dependency(dependencies: [dns, ngx_table],
  link_args: '-Wl,--wrap=hm_splice_instances_min,--wrap=hm_dns_writer_edit,--wrap=hm_route_splice',
  link_whole: static_library('splice_oracle', 'splice_oracle.c', dependencies: [dns, ngx_table]))
# The routes of nginx for the catalog of a large cluster.
large_cluster_routes = declare_dependency(dependencies: [large_cluster, splice_oracle],
  link_args: '-Wl,--wrap=hm_modules_catalog_changed',
  link_whole: static_library('large_cluster_routes', 'unit/dns/large_cluster_routes.c', dependencies: [large_cluster, ngx_table]))
wire_random = declare_dependency(dependencies: crypto,
  link_with: static_library('hm_wire_random', 'unit/message_generate.c', dependencies: wire, build_by_default: false))
module_fixture = files('unit/module_fixture.c') # a simulated node for the unit test of one module
# Sources with the bugs of sim/planted.txt, which tests have to notice.
planted = generator(find_program('sim/plant.py'), output: '@BASENAME@.c', depfile: '@BASENAME@.d',
  arguments: [meson.current_source_dir() / 'sim/planted.txt', '@INPUT@', '@OUTPUT@', '@DEPFILE@'])
