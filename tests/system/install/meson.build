test('install', drop_capabilities, args: [files('../install.sh'), meson.project_build_root()], suite: 'plain')
if is_variable('static_hivemind')
  plain_tests += static_hivemind
endif
