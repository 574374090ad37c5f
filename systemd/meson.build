# systemd's directories are below /usr/lib for the prefix /usr, and otherwise below the prefix.
units = {
  '': {
    'about': 'The Hivemind node. It reads /etc/hivemind/hivemind.yaml, which `hivemind init` writes.',
    'description': 'Hivemind node',
    'condition': 'ConditionPathExists=/etc/hivemind/hivemind.yaml\n',
    'name': 'hivemind',
    'instance': '',
  },
  '@': {
    'about': 'Template for additional nodes on this machine: hivemind@host.service reads /etc/hivemind/host.yaml.',
    'description': 'Hivemind node (%i)',
    'condition': '',
    'name': '%i',
    'instance': '@%i',
  },
}
foreach kind, values : units
  foreach unit : ['hivemind@0@.service', 'hivemind-checks@0@.socket', 'hivemind-checks@0@.service']
    configure_file(input: unit.format('') + '.in', output: unit.format(kind),
      configuration: values + {'bindir': get_option('prefix') / get_option('bindir'), 'libdir': get_option('prefix') / 'lib/hivemind'},
      install: true, install_dir: get_option('prefix') / 'lib/systemd/system')
  endforeach
endforeach
configure_file(input: 'hivemind-backup.service.in', output: 'hivemind-backup.service',
  configuration: {'libdir': get_option('prefix') / 'lib/hivemind'},
  install: true, install_dir: get_option('prefix') / 'lib/systemd/system')
configure_file(input: 'hivemind-backup.timer', output: 'hivemind-backup.timer', copy: true,
  install: true, install_dir: get_option('prefix') / 'lib/systemd/system')
install_data('hivemind.sysusers.conf', rename: 'hivemind.conf',
  install_dir: get_option('prefix') / 'lib/sysusers.d')
# The unit uses the same file paths for both prefixes that systemd searches.
if get_option('prefix') in ['/usr', '/usr/local']
  install_emptydir('/etc/hivemind')
endif
