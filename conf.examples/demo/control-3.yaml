# Demo control node: one of three that store cluster membership and configuration.
name: control-3
key_file: /tmp/hivemind-demo/cluster.key
data_dir: /tmp/hivemind-demo/control-3
socket: /tmp/hivemind-demo/control-3.sock
advertise: 127.77.0.3
join: [127.77.0.1, 127.77.0.2, 127.77.0.3]
roles: [control, http, names]
http: {listen: 127.77.0.3}
control: {root_key: /tmp/hivemind-demo/root.key}
