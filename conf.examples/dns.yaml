# A DNS server for what the cluster serves: web.corp.internal, _web._tcp.corp.internal (SRV),
# HOST.host.corp.internal. Two or more of them; forward the zone to them. The first one founds the
# zone in the cluster; change it in one file and reload that server, and all of them follow.
#
# Use one file per machine. To run several roles on a machine, list them all under `roles` and copy
# their sections into that file, as in all-in-one.yaml. Two of these examples cannot run side by
# side: they would use the same data directory, control socket and port.
key_file: /etc/hivemind/cluster.key
join: [10.0.0.1, 10.0.0.2, 10.0.0.3] # edit this: the addresses of your control nodes
roles: [dns]

dns:
  listen: [10.0.0.11] # this server's own, port 53; without this line all addresses of the machine
  zones:
    - name: corp.internal
      nameservers: {ns1: 10.0.0.11, ns2: 10.0.0.12}
      ttl: {service: 5s, host: 60s}
      reverse: [10.0.0.0/16] # answers PTR for these addresses
  vhosts_allow: [corp.internal, shop.example] # where virtual hosts may be; without it in the zones
