plugin = {
  'sources': files(
    'key_references.c',
    'notify_command.c',
    'notify_sender.c',
    'outgoing_transfers.c',
    'secondaries.c',
    'transfer_messages.c',
  ),
}
