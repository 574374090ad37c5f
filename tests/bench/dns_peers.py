"""Starts DNS servers from Debian's packages with the zone of dns_services.h. They are configured for speed: one
worker thread or process, no query log, no statistics, and minimal responses."""

import shutil

ZONE = "corp.internal"


def write_zone(path, names):
    """Writes a zone file with `names` names and two addresses per name, like the zone in dns_services.c."""
    lines = [f"$ORIGIN {ZONE}.", "$TTL 5", "@ SOA ns admin 1 3600 600 86400 5", "@ NS ns", "ns A 127.0.0.1"]
    lines += [f"service-{i} A 10.{i >> 8 & 255}.{i & 255}.{last}" for i in range(names) for last in (1, 2)]
    path.write_text("\n".join(lines) + "\n")


def gdnsd(directory, port):
    (directory / "zones").mkdir()
    (directory / "zones" / ZONE).symlink_to(directory.parent / "zone")
    (directory / "config").write_text(
        f"options => {{ listen = 127.0.0.1:{port}, udp_threads = 1, tcp_threads = 1,\n"
        f"  run_dir = {directory}/run, state_dir = {directory}/state }}\n")
    return ["gdnsd", "-c", directory, "start"]


def nsd(directory, port):
    (directory / "conf").write_text(f"""
server:
    ip-address: 127.0.0.1@{port}
    server-count: 1
    tcp-count: 200
    minimal-responses: yes
    username: ""
    pidfile: ""
    database: ""
    zonelistfile: {directory}/zones
    xfrdfile: {directory}/xfrd
    xfrdir: {directory}
    zonesdir: {directory}
    logfile: {directory}/log
remote-control:
    control-enable: no
zone:
    name: {ZONE}
    zonefile: {directory.parent}/zone
""")
    return ["nsd", "-d", "-c", directory / "conf"]


def knot(directory, port):
    (directory / "conf").write_text(f"""
server:
    listen: 127.0.0.1@{port}
    rundir: {directory}
    udp-workers: 1
    tcp-workers: 1
    background-workers: 1
database:
    storage: {directory}
acl:
  - id: local
    address: 127.0.0.1
    action: update
zone:
  - domain: {ZONE}
    file: {directory.parent}/zone
    zonefile-sync: -1
    acl: local
""")
    return ["knotd", "-c", directory / "conf"]


def bind(directory, port):
    shutil.copy(directory.parent / "zone", directory)  # BIND writes dynamic updates next to the zone file
    (directory / "conf").write_text(f"""
options {{
    directory "{directory}";
    listen-on port {port} {{ 127.0.0.1; }};
    listen-on-v6 {{ none; }};
    pid-file none;
    recursion no;
    dnssec-validation no;  // otherwise, BIND asks the root servers for their keys
    notify no;
    querylog no;
    minimal-responses yes;
    zone-statistics none;
    rrset-order {{ order none; }};
    tcp-listen-queue 128;
}};
controls {{ }};
zone "{ZONE}" {{ type primary; file "zone"; allow-update {{ 127.0.0.1; }}; }};
""")
    return ["named", "-f", "-n", "1", "-c", directory / "conf"]


# The key is the program's name, which also labels its column in the results.
PEERS = {"gdnsd": gdnsd, "nsd": nsd, "knotd": knot, "named": bind}
TAKE_UPDATES = ("knotd", "named")
