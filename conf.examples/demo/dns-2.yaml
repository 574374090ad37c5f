# Demo DNS server: serves the cluster's services in the zone demo.test.
name: dns-2
key_file: /tmp/hivemind-demo/cluster.key
token_file: /tmp/hivemind-demo/dns.token
data_dir: /tmp/hivemind-demo/dns-2
socket: /tmp/hivemind-demo/dns-2.sock
advertise: 127.77.0.12
join: [127.77.0.1, 127.77.0.2, 127.77.0.3]
roles: [dns]
dns:
  listen: ["127.77.0.12:5353"] # use 53 in production; ports below 1024 need CAP_NET_BIND_SERVICE
  zones:
    - name: demo.test
      nameservers: {ns1: 127.77.0.11, ns2: 127.77.0.12}
      reverse: [127.77.0.0/24]
