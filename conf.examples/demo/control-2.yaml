# Demo control node: one of three that store cluster membership and configuration.
name: control-2
key_file: /tmp/hivemind-demo/cluster.key
data_dir: /tmp/hivemind-demo/control-2
socket: /tmp/hivemind-demo/control-2.sock
advertise: 127.77.0.2
join: [127.77.0.1, 127.77.0.2, 127.77.0.3]
roles: [control, http, names]
http: {listen: 127.77.0.2}
control: {root_key: /tmp/hivemind-demo/root.key}
