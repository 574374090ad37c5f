# A machine that runs services. SIGHUP reloads the list of services. A reload does not affect
# services that were registered with `hivemind announce`.
#
# Use one file per machine. To run several roles on a machine, list them all under `roles` and copy
# their sections into that file, as in all-in-one.yaml. Two of these examples cannot run side by
# side: they would use the same data directory, control socket and port.
key_file: /etc/hivemind/cluster.key
token_file: /etc/hivemind/host.token # both files are from `hivemind keygen --cluster DIR`
join: [10.0.0.1, 10.0.0.2] # edit this: the addresses of your control nodes
roles: [host]

services:
  # HTTP check. The instance receives traffic after one successful check, and is removed after three
  # consecutive failures. The Host header is the first virtual host, unless you set `host: NAME`.
  # Set `status: 204` to require a specific status code, or use `https: /health` for TLS.
  - name: web
    port: 8080
    vhosts: [shop.corp.internal]
    check: {http: /health, interval: 2s, timeout: 1s, fall: 3, rise: 1}

  # TCP check: passes if a connection can be established.
  - name: postgres
    port: 5432
    tags: [primary]
    check: {tcp: true}

  # Command check: passes on exit status 0. `hivemind services` shows the output of a failed check.
  - name: replica
    port: 5433
    check: {command: /usr/bin/pg_isready -q -p 5433, interval: 5s, timeout: 3s}

  # Default check: fails if the port was open and then closes. Disable it with `check: {none: true}`.
  - name: metrics
    port: 9100
    weight: 2                     # twice the traffic of an instance with the default weight
