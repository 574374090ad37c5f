# Demo control node: one of three that store cluster membership and configuration.
name: control-1
key_file: /tmp/hivemind-demo/cluster.key
data_dir: /tmp/hivemind-demo/control-1
socket: /tmp/hivemind-demo/control-1.sock
advertise: 127.77.0.1
roles: [control, http, names]
http: {listen: 127.77.0.1}
# This node bootstraps the cluster, so it has no `join` list. In production, list the other control
# nodes under `join`, so that it cannot bootstrap a second cluster while the first is running.
control: {bootstrap: true, root_key: /tmp/hivemind-demo/root.key}
