# Installs the documentation: man pages generated from the programs, the manual, shell completion and examples.
documents = []
install_data('completion/hivemind.bash', rename: 'hivemind',
  install_dir: get_option('datadir') / 'bash-completion/completions')
# Debian's zsh expects the completions of packages in a different directory.
zsh_place = 'zsh/site-functions'
if get_option('prefix') == '/usr' and import('fs').exists('/etc/debian_version')
  zsh_place = 'zsh/vendor-completions'
endif
install_data('completion/_hivemind', install_dir: get_option('datadir') / zsh_place)
documented_modules = loadable_dns_plugins
foreach name, folder : module_folders
  documented_modules += folder
endforeach
# The pages that `hivemind help` prints. A program that is not installed reads them from the build directory.
# A build for fuzzing does not run the program, so its reference pages stay incomplete.
manual = custom_target('help', output: 'help', depfile: 'help.d',
  command: [find_program('assemble_manual.py'), '@OUTPUT@', '@DEPFILE@', ','.join(documented_modules),
    get_option('fuzz') ? [] : hivemind],
  depends: [modules_so, dns_so, nginx_module ? ngx_hivemind : []],
  env: {'HIVEMIND_MODULES': meson.project_build_root() / 'modules', 'ASAN_OPTIONS': 'detect_leaks=0'},
  install: true, install_dir: get_option('datadir') / 'hivemind')
documents += manual
if get_option('b_sanitize') == 'none' and not get_option('fuzz')
  foreach section : ['1', '5']
    documents += custom_target('man' + section, output: 'man' + section,
      command: [find_program('manual_pages.py'), hivemind, '@OUTPUT@', section],
      depends: [modules_so, dns_so, manual], # the section TOPICS lists the pages of the manual
      env: {'HIVEMIND_MODULES': meson.project_build_root() / 'modules'},
      install: true, install_dir: get_option('mandir'))
  endforeach
  documents += custom_target('hivemind-lite.1', output: 'hivemind-lite.1', capture: true,
    command: [files('lite_page.sh'), lite], install: true, install_dir: get_option('mandir') / 'man1')
endif
# The pages refer to the examples by this path.
install_subdir('examples', install_dir: get_option('datadir') / 'hivemind/help', install_tag: 'devel')
install_data('monitoring/alerts.yml', 'monitoring/grafana.json',
  install_dir: get_option('datadir') / 'doc/hivemind/monitoring')
install_subdir('../conf.examples', install_dir: get_option('datadir') / 'doc/hivemind',
  exclude_directories: ['compose', 'demo'])
