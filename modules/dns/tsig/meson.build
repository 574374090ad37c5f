plugin = {
  'sources': files(
    'key_commands.c',
    'key_users.c',
    'tsig_key_requests.c',
  ),
}
