# A control node of the demo: three of them have the last word on who is a member.
name: control-1
key_file: /tmp/hivemind-demo/cluster.key
data_dir: /tmp/hivemind-demo/control-1
socket: /tmp/hivemind-demo/control-1.sock
advertise: 127.77.0.1
roles: [control, http, names]
http: {listen: 127.77.0.1}
# The first one founds the cluster: it has nobody to join. In production give it the others under
# join: as well, so that it never founds a second cluster beside a living one.
control: {bootstrap: true}
