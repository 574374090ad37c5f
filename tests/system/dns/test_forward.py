"""Resolvers that forward a zone to a node with role dns. Their configuration is taken from
docs/how-to/forward-a-zone.md, with the addresses, zone and paths of the test."""

import os
import pathlib
import shutil
import sys
import tempfile

import pytest

import cluster as system
from dns_forwarders import Forwarder, check, stanza, start_node
from requirements import PATH


def unbound(server, port, directory):
    """It validates, as Debian's does, drops private addresses, and reaches nothing but loopback: the root's key is only there
    to show that the stanza exempts the zone."""
    host, server_port = server
    program = shutil.which("unbound", path=PATH)
    text = f"""
server:
    interface: 127.0.0.1
    port: {port}
    outgoing-interface: 127.0.0.1
    chroot: ""
    username: ""
    directory: "{directory}"
    pidfile: ""
    use-syslog: no
    do-daemonize: no
    private-address: 127.0.0.0/8
    module-config: "validator iterator"
    trust-anchor: ". DS 20326 8 2 E06D44B80B8F1D39A95C0B0D7C65D08458E880409BBC683457104237C7F8EC8D"
remote-control:
    control-enable: no
{stanza("unbound", f"{host}@{server_port}", "demo.test")}"""
    return program and Forwarder([program, "-d", "-c", "conf"], text, port, directory)


def dnsmasq(server, port, directory):
    host, server_port = server
    program = shutil.which("dnsmasq", path=PATH)
    text = f"""
port={port}
listen-address=127.0.0.1
bind-interfaces
no-resolv
no-hosts
stop-dns-rebind
address=/localhost/127.0.0.1
pid-file
{"user=root" if os.geteuid() == 0 else ""}
{stanza("dnsmasq", f"{host}#{server_port}", "demo.test")}"""
    return program and Forwarder([program, "--keep-in-foreground", "--conf-file=conf"], text, port,
                                 directory)


def named(server, port, directory):
    """BIND validates, too, and has a zone localhost of Debian's package."""
    host, server_port = server
    program = shutil.which("named", path=PATH)
    text = f"""
options {{
    directory "{directory}"; pid-file none; session-keyfile none;
    listen-on port {port} {{ 127.0.0.1; }}; listen-on-v6 {{ none; }};
    validate-except {{ "demo.test"; }};
}};
controls {{ }};
zone "localhost" {{ type primary; file "/etc/bind/db.local"; }};
{stanza("named", f"{host} port {server_port}", "demo.test")}"""
    return program and Forwarder([program, "-g", "-c", "conf"], text, port, directory)


@pytest.mark.parametrize("start_forwarder", [unbound, dnsmasq, named])
def test_a_forwarding_resolver_resolves_cluster_names(start_forwarder):
    with system.Cluster() as cluster:
        port, dns, web, late, forwarder_port = system.free_ports(5)
        node = start_node(cluster, port, f"127.0.0.1:{dns}", "demo.test", web)
        forwarder = start_forwarder(("127.0.0.1", dns), forwarder_port, pathlib.Path(tempfile.mkdtemp(dir=cluster.dir)))
        if not forwarder:
            pytest.skip("the resolver is not installed, or cannot run here")
        try:
            check(forwarder, "demo.test", node, (web, late))
        finally:
            print(forwarder.log.read_text()[-4000:], file=sys.stderr)
            forwarder.stop()
        assert node.stop() == 0
