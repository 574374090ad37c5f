public_headers = include_directories('.')
subdir('hivemind')

# The plugin API, for plugins inside and outside this tree.
plugin_headers = files(
  'hivemind/abi.h',
  'hivemind/admin.h',
  'hivemind/availability.h',
  'hivemind/base.h',
  'hivemind/codec.h',
  'hivemind/command.h',
  'hivemind/conf.h',
  'hivemind/control.h',
  'hivemind/dns.h',
  'hivemind/dns_records.h',
  'hivemind/dns_requests.h',
  'hivemind/dns_zones.h',
  'hivemind/federation.h',
  'hivemind/floating_address.h',
  'hivemind/host_requests.h',
  'hivemind/http.h',
  'hivemind/json.h',
  'hivemind/keyed_hash.h',
  'hivemind/machine.h',
  'hivemind/module.h',
  'hivemind/ordered_request.h',
  'hivemind/pending_requests.h',
  'hivemind/prefix_set.h',
  'hivemind/records.h',
  'hivemind/sites.h',
  'hivemind/system.h',
  'hivemind/types.h',
)
install_headers(plugin_headers, subdir: 'hivemind')
# The public headers of libhivemind, besides status.h.
library_headers = files('hivemind/log.h', 'hivemind/names.h')
install_headers(library_headers, subdir: 'hivemind')
# Fails the build if the headers have changed without a new ABI number.
abi = custom_target('abi', output: 'abi.checked', capture: true, build_by_default: true,
  input: ['abi.py', plugin_headers, library_headers], command: [find_program('python3'), '@INPUT@'])
