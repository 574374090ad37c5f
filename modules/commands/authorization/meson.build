# The commands that authorize and revoke machines.
authorization_commands_lib = static_library('hm_authorization_commands',
  'authorization_commands.c',
  'join_token.c',
  'log_votes.c',
  'name_lists.c',
  include_directories: public_headers, dependencies: [command_client])
