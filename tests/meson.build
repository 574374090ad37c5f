# Suites, and the tier of tests/run.sh that runs them:
#
#   suite                build without sanitizers   build with sanitizers
#   unit, scenario, sim  quick                      integration
#   smoke                quick
#   system                                          integration
#   plain                integration                                       needs Debian's nginx, or measures time
#   plain_simulations    integration                                       many seeds
#   plain_full           full
#   full                                            full
#
# A test that needs the machine to itself sets `is_parallel: false`.
fewer_rights = find_program('fewer_rights.sh') # programs of C and shell run by it; main() of cluster.py uses it for others
cmocka = dependency('cmocka', required: false)
if cmocka.found()
  # What several tests share is compiled once.
  dns_fixture = declare_dependency(dependencies: [dns, ldns],
    link_with: static_library('dns_fixture', 'unit/dns_fixture.c', dependencies: [dns, ldns, cmocka]))
  node_cluster = declare_dependency(dependencies: node,
    link_with: static_library('node_cluster', 'unit/node_cluster.c', dependencies: [node, cmocka]))
  # Role dns with its node played by the test; whole, so that no function of the real node takes its place.
  dns_node = declare_dependency(dependencies: [dns_role, dns_fixture, io, state],
    link_whole: static_library('dns_node', 'unit/dns_node.c', dependencies: [dns_role, dns_fixture, io, state, cmocka]))
endif
wire_random = declare_dependency(dependencies: wire,
  link_with: static_library('hm_wire_random', 'unit/message_generate.c', dependencies: wire, build_by_default: false))
if get_option('fuzz')
  subdir('fuzz') # and no other: nobody would run them from there
  subdir_done()
endif
# Sources with the bugs of sim/planted.txt, which tests have to notice.
planted = generator(find_program('sim/plant.py'), output: '@BASENAME@.c', depfile: '@BASENAME@.d',
  arguments: [meson.current_source_dir() / 'sim/planted.txt', '@INPUT@', '@OUTPUT@', '@DEPFILE@'])
quick_tests = [] # programs that the quick tier needs besides the product
plain_tests = [] # programs and libraries that the suites `plain..` need beside the product
if cmocka.found()
  subdir('unit')
endif
if get_option('b_sanitize') == 'none'
  subdir('bench')
endif
subdir('page')
subdir('system')
subdir('sim')
subdir('scenario')

# What `./build.sh bench` and `./build.sh build tests` build beside the product.
if get_option('b_sanitize') == 'none'
  alias_target('benches', benches, scale)
  alias_target('quick_tests', quick_tests)
  alias_target('plain_tests', plain_tests)
endif
