"""The static program of `./build.sh tarball` contains the roles with their commands and HTTP paths."""

import re
import signal

import pytest

import cluster as system
import grpc_peers
from api_client import Api
from api_node import start_node
from cluster import until
from dnsquery import A, lookup, serial, serial_after_start

pytestmark = [pytest.mark.plain, pytest.mark.needs("static_program")]


@pytest.fixture(autouse=True)
def static_program(monkeypatch):
    monkeypatch.setattr(system, "HIVEMIND", system.BUILD / "modules" / "program" / "static" / "hivemind-static")


def test_the_static_program_runs_the_built_in_roles():
    with system.Cluster() as cluster:
        node, port = start_node(cluster, roles="control, dns, host, http, names", text=f"dns: {{listen: "
                                f"['127.0.0.1:{system.free_ports(1)[0]}'], zones: [{{name: corp.internal}}]}}\n")
        assert node.cli("announce", "web", "8080").returncode == 0
        api = Api(port)
        assert api.get("/services/web")[0]["served"]
        assert api.get("/dns/why/web.corp.internal")["zone"] == "corp.internal"
        assert "corp.internal" in node.cli("dns zones").stdout
        for role in ("dc", "store", "vip"):
            assert f"hivemind {role} COMMAND" in system.hivemind(role, "--help").stdout
        assert "\n### `GET /services`\n" in "\n" + system.hivemind("http", "document").stdout
        assert node.stop() == 0


def test_the_static_program_runs_grpc_checks():
    """The static program cannot load nghttp2, so it must contain the library."""
    with system.Cluster() as cluster, grpc_peers.Server() as server:
        node, _ = start_node(cluster, roles="control, host, http")
        result = node.cli("announce", "orders", server.port, "--check", "grpc", "--wait-healthy")
        assert result.returncode == 0, result


def test_the_static_program_runs_every_dns_command():
    """A primary and a secondary, each a cluster of its own. The test fails if a new command is not run here."""
    zone = "corp.internal"
    commands_run = set()

    def run(node, command, *arguments):
        done = node.cli(f"dns {command}", *arguments)
        assert done.returncode == 0, done
        commands_run.add(command)
        return done.stdout

    with system.Cluster() as first, system.Cluster() as second:
        control1, control2, dns1, dns2 = system.free_ports(4)
        extra_zone = "    - {name: extra.internal}\n"
        primary = first.add("n1", control1, "control, dns", f"""control: {{bootstrap: true}}
dns:
  listen: ['127.0.0.1:{dns1}']
  zones:
    - name: {zone}
      nameservers: {{ns1: 127.0.0.1}}
      records: ['yaml 60 A 10.0.0.1']
      dnssec: {{}}
      transfer: {{to: [127.0.0.1], notify: ['127.0.0.1:{dns2}']}}
{extra_zone}""").start()
        until("the record of the YAML file resolves", lambda: (lookup(("127.0.0.1", dns1), f"yaml.{zone}", A) or (0, []))[1])
        assert zone in run(primary, "zones")
        run(primary, "commit", zone)
        run(primary, "add", zone, "www", 60, "A", "10.0.0.2")
        run(primary, "add", zone, "www", 60, "WKS", "10.0.0.2 6 80")
        run(primary, "set", zone, "www", 60, "HTTPS", "1 . alpn=h2")
        assert "1 . alpn=h2" in run(primary, "list", zone)
        until("the query shows the record", lambda: "IN HTTPS 1 . alpn=h2" in run(primary, "query", f"www.{zone}", "HTTPS"))
        run(primary, "remove", zone, "www", "A", "10.0.0.2")
        (first.dir / "zone").write_text("$TTL 1h\nmail MX 10 www\n")
        run(primary, "import", first.dir / "zone", zone)
        until("the export has the imported record", lambda: f"MX 10 www.{zone}." in run(primary, "export", zone))
        until("the zone has a key", lambda: primary.cli("dns ds", zone).returncode == 0)
        assert " IN DS " in run(primary, "ds", zone)
        run(primary, "rollover", zone, "--yes")
        run(primary, "serial", zone, serial_after_start(("127.0.0.1", dns1), zone) + 1000)

        run(primary, "key add", "ns2")
        assert "ns2" in run(primary, "key list")
        until("the key can be read", lambda: primary.cli("dns key export", "ns2").returncode == 0)
        assert "secret" in run(primary, "key export", "ns2")
        run(primary, "key remove", "ns2")

        secondary = second.add("n2", control2, "control, dns", f"""control: {{bootstrap: true}}
dns:
  listen: ['127.0.0.1:{dns2}']
  zones:
    - {{name: {zone}, sources: [{{secondary: {{from: ['127.0.0.1:{dns1}']}}}}]}}
""").start()
        until("the secondary has the zone", lambda: serial(("127.0.0.1", dns2), zone))
        run(primary, "notify", zone)
        run(secondary, "transfer", zone)

        primary.file.write_text(primary.file.read_text().replace(extra_zone, ""))
        primary.signal(signal.SIGHUP)
        until("the zone is forgotten", lambda: primary.cli("dns forget", "extra.internal", "--yes").returncode == 0)
        commands_run.add("forget")

    listed = re.findall(r"^  ([a-z]+(?: [a-z]+)?) ", system.hivemind("dns", "--help").stdout, re.M)
    assert commands_run == set(listed), commands_run ^ set(listed)
