# status.h is a public header of both plugins and libhivemind.
configure_file(input: '../../base/status.h', output: 'status.h', copy: true, install: true, install_tag: 'devel',
  install_dir: get_option('includedir') / 'hivemind')
