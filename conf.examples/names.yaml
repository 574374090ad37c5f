# A control node that also runs the registry of unique names for applications. On any node, use
# `hivemind names register NAME --owner OWNER`, `names check`, `names release` and `names list`.
# Give the role to all three control nodes, so that the registry tolerates the failure of one.
#
# Use one file per machine. To run several roles on a machine, list them all under `roles` and copy
# their sections into that file, as in all-in-one.yaml. Two of these examples cannot run side by
# side: they would use the same data directory, control socket and port.
key_file: /etc/hivemind/cluster.key # from `hivemind keygen --cluster DIR`; copy to every node
join: [10.0.0.1, 10.0.0.2, 10.0.0.3] # edit this: the addresses of your control nodes
roles: [control, names]

# Set this on all three control nodes.
control: {bootstrap: true, root_key: /etc/hivemind/root.key}
