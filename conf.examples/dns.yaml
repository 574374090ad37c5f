# An authoritative DNS server for the cluster: web.corp.internal, _web._tcp.corp.internal (SRV) and
# HOST.host.corp.internal. Run at least two, and forward the zone to them. The first server creates
# the zone. To change the zone on all servers, edit it in one file and reload that server.
#
# Use one file per machine. To run several roles on a machine, list them all under `roles` and copy
# their sections into that file, as in all-in-one.yaml. Two of these examples cannot run side by
# side: they would use the same data directory, control socket and port.
key_file: /etc/hivemind/cluster.key
token_file: /etc/hivemind/dns.token # both files are from `hivemind keygen --cluster DIR`
join: [10.0.0.1, 10.0.0.2, 10.0.0.3] # edit this: the addresses of your control nodes
roles: [dns]

dns:
  listen: [10.0.0.11] # this server's address; default: all addresses, port 53
  zones:
    - name: corp.internal
      nameservers: {ns1: 10.0.0.11, ns2: 10.0.0.12}
      ttl: {service: 5s, host: 60s}
      reverse: [10.0.0.0/16] # serve PTR records for these addresses
  vhosts_allow: [corp.internal, shop.example] # allowed virtual host domains; default: the zones
