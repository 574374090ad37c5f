# A machine that serves something. SIGHUP reads the services anew; what is announced by command
# (`hivemind announce`) stays beside them.
#
# Use one file per machine. To run several roles on a machine, list them all under `roles` and copy
# their sections into that file, as in all-in-one.yaml. Two of these examples cannot run side by
# side: they would use the same data directory, control socket and port.
key_file: /etc/hivemind/cluster.key
join: [10.0.0.1, 10.0.0.2] # edit this: the addresses of your control nodes
roles: [host]

services:
  # Served after its first pass; out after three failures in a row, back after one pass. The check asks
  # for the first virtual host; `host: NAME` for another one, `status: 204` for one status alone. `https: /health` does it over TLS.
  - name: web
    port: 8080
    vhosts: [shop.corp.internal]
    check: {http: /health, interval: 2s, timeout: 1s, fall: 3, rise: 1}

  # A check without HTTP: a connection that stands is a pass.
  - name: postgres
    port: 5432
    tags: [primary]
    check: {tcp: true}

  # A command of your own: exit status 0 is a pass, and `hivemind services` shows what a failing one writes.
  - name: replica
    port: 5433
    check: {command: /usr/bin/pg_isready -q -p 5433, interval: 5s, timeout: 3s}

  # Without a check it fails when its port was open and is closed; `check: {none: true}` counts as healthy always.
  - name: metrics
    port: 9100
    weight: 2                     # twice the traffic of an instance that says nothing
