"""The removal brake, with real processes: when many hosts of a service fail at once, their addresses stay in
DNS for a while."""

import dnsquery
from cluster import Cluster, free_ports, hivemind, until


def addresses(server, name):
    reply = dnsquery.lookup(server, name, dnsquery.A)
    return [data[-1] for kind, _, data in reply[1] if kind == dnsquery.A] if reply else []


def test_the_brake_keeps_hosts_that_fail_together():
    with Cluster() as cluster:
        port, at_dns, *at = free_ports(6)
        server = ("127.0.0.1", free_ports(1)[0])
        join = f'join: ["127.0.0.1:{port}"]\n'
        control = cluster.add("c1", port, "control",
                              "control: {bootstrap: true, removal_brake: 5s}\n").start()
        until("c1 is ready", control.is_healthy)
        dns = cluster.add("d1", at_dns, "dns", join + f"dns:\n  listen: [\"{server[0]}:{server[1]}\"]\n"
                          "  threads: 1\n  zones:\n    - name: corp.internal\n").start()
        hosts = []
        for number, own in enumerate(at, 1):
            # An address of its own, so that an answer tells the hosts apart.
            text = "services:\n  - name: web\n    port: 8080\n    check: {none: true}\n"
            hosts.append(cluster.add(f"h{number}", own, "host", join + text,
                                     host=f"127.0.0.{number}").start())
        for node in (dns, *hosts):
            until(f"{node.name} is ready", node.is_healthy)
        until("all four are answered",
              lambda: sorted(addresses(server, "web.corp.internal")) == [1, 2, 3, 4])

        for host in hosts[1:]:
            host.kill()
        until("the members are gone", lambda: control.members() == ["c1", "d1", "h1"])
        until("the brake holds", lambda: control.facts()["removal_brake.hosts"] == "3")
        until("it holds at the dns node", lambda: dns.facts()["removal_brake.hosts"] == "3")
        assert sorted(addresses(server, "web.corp.internal")) == [1, 2, 3, 4]
        assert addresses(server, "web.corp.internal")[0] == 1, "suspects come last"
        for number in range(1, 5):  # where the SRV records lead
            assert addresses(server, f"h{number}.host.corp.internal") == [number]
        output = control.cli("status").stdout
        assert "3 hosts failed together: the removal brake keeps" in output, output
        report = {one["host"]: one["reason"] for one in control.json("services")}
        assert report["h1"] == "" and "removal brake" in report["h2"], report
        output = hivemind("doctor", "-c", control.file).stdout
        assert "membership: healthy, but 3 hosts failed together" in output and "hivemind services" in output, output

        until("they are let go", lambda: control.facts()["removal_brake.hosts"] == "0")
        until("only the living one is answered",
              lambda: addresses(server, "web.corp.internal") == [1])
        # Back with its disk, a host is served as ever.
        hosts[1].start()
        until("h2 is answered again",
              lambda: sorted(addresses(server, "web.corp.internal")) == [1, 2])
        # One host alone is no disaster, whatever it takes along.
        hosts[1].kill()
        hosts[0].kill()
        until("nothing is left", lambda: addresses(server, "web.corp.internal") == [])
