plugin = {
  'sources': files(
    'dnssec_commands.c',
    'rollover_stages.c',
    'settings.c',
    'signing_key_file.c',
    'signing_keys.c',
  ),
  # `hivemind dns rollover` queries the system's resolver (res_query).
  'dependencies': [meson.get_compiler('c').find_library('resolv')],
}
