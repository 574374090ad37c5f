# A control node that also keeps unique names for applications: `hivemind names register NAME --owner
# OWNER` on any node of the cluster, `check`, `release`, `list`. Give all three control nodes the role:
# with three of them names are registered and looked up while one is away.
#
# Use one file per machine. To run several roles on a machine, list them all under `roles` and copy
# their sections into that file, as in all-in-one.yaml. Two of these examples cannot run side by
# side: they would use the same data directory, control socket and port.
key_file: /etc/hivemind/cluster.key # made once with `hivemind keygen`, copied to every node
join: [10.0.0.1, 10.0.0.2, 10.0.0.3] # edit this: the addresses of your control nodes
roles: [control, names]

# The same on all three machines.
control: {bootstrap: true}
