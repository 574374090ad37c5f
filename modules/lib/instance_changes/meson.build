# The effects of a change to a host's instances, for the commands and the HTTP API.
instance_changes_lib = static_library('hm_instance_changes',
  'change_forecast.c',
  'change_review.c',
  'connection_wait.c',
  'instance_twins.c',
  'loss_text.c',
  'split_protocols.c',
  dependencies: [output])
instance_changes = declare_dependency(link_with: instance_changes_lib, dependencies: [output])
