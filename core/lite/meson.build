# The lite client for devices and containers: a small static program. It compiles its own copy of the few files that it
# needs, so that unused code is omitted. With sanitizers, it is linked like the other programs.
lite_sources = files('lease.c', 'address_monitor.c', 'lookup.c', 'options.c', 'main.c',
  '../base/arena.c', '../base/assert.c', '../base/bytes.c', '../base/hash.c',
  '../base/ids.c', '../base/ip_address.c', '../base/time_format.c', '../base/name_rules.c', '../base/hash_index.c', '../base/memory.c', '../base/random.c',
  '../base/secrets.c', '../base/socket_address.c',
  '../base/status.c', '../base/utf8.c', '../io/unix_group.c', '../io/port_lookup.c', '../io/journald.c',
  '../io/text_file.c', '../io/key_file.c', '../io/process.c', '../io/interface_addresses.c', '../io/socket.c',
  '../io/netlink.c', '../io/socket_diag.c',
  '../wire/message.c', '../wire/cluster_key.c', '../wire/node_key.c', '../wire/root_key.c', '../wire/seal.c')
lite_link = ['-Wl,--gc-sections']
lite_static = get_option('b_sanitize') == 'none' and not get_option('fuzz')
if lite_static
  # The linker warns about getaddrinfo and similar functions in a static program, but lookup.c uses only the name
  # sources that are built into libc. Do not use --no-warnings: that option also hides undefined functions, and the
  # program would crash when it calls such a function.
  lite_link += ['-static', '-s']
endif
lite = executable('hivemind-lite', lite_sources, include_directories: root,
  c_args: ['-Os', '-ffunction-sections', '-fdata-sections'],
  link_args: lite_link, dependencies: dependency('libsodium', static: lite_static), install: true)
