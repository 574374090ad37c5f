# A control node. The control nodes store cluster membership and configuration in a Raft log.
# Run three of them to tolerate the failure of one.
#
# Use one file per machine. To run several roles on a machine, list them all under `roles` and copy
# their sections into that file, as in all-in-one.yaml. Two of these examples cannot run side by
# side: they would use the same data directory, control socket and port.
key_file: /etc/hivemind/cluster.key # from `hivemind keygen --cluster DIR`; copy to every node
join: [10.0.0.1, 10.0.0.2, 10.0.0.3] # edit this: the addresses of your control nodes
roles: [control]

control:
  # Set this on all three control nodes. The cluster is bootstrapped once two of them are running.
  # After that, you can keep or remove the line.
  bootstrap: true
  # From the same command as cluster.key. Copy this file only to control nodes.
  root_key: /etc/hivemind/root.key
