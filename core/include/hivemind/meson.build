# The public headers of libhivemind: log.h, status.h and names.h.
install_headers('log.h', 'names.h', subdir: 'hivemind')
configure_file(input: '../../base/status.h', output: 'status.h', copy: true, install: true, install_tag: 'devel',
  install_dir: get_option('includedir') / 'hivemind')
