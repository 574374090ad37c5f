# The lite client for devices and containers: a small static program. With sanitizers, it is linked like the other programs.
lite_sources = files('lease.c', 'address_monitor.c', 'lookup.c', 'options.c', 'main.c')
lite_link = ['-Wl,--gc-sections']
lite_static = get_option('b_sanitize') == 'none' and not get_option('fuzz')
# Some distributions, such as RHEL, do not install static libraries with the headers.
lite_static = lite_static and compiler.links(sodium_program,
  args: ['-static', '-lsodium', '-pthread'], name: 'a static program with libsodium')
if lite_static
  # The linker warns about getaddrinfo and similar functions in a static program, but lookup.c uses only the name
  # sources that are built into libc. Do not use --no-warnings: that option also hides undefined functions, and the
  # program would crash when it calls such a function.
  lite_link += static_link
else
  lite_link += '-pie'
endif
lite = executable('hivemind-lite', lite_sources, include_directories: root,
  c_args: lite_args, link_whole: [base_lite_lib, io_lite_lib, crypto_lite_lib, wire_lite_lib],
  link_args: lite_link, dependencies: dependency('libsodium', static: lite_static), install: true)
