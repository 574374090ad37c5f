"""What the keys of nodes cost. The peer is an open cluster of the same build, whose events travel by datagram. A virtual
host is answered only when it is committed, so its name shows when the event has come."""

import pathlib
import subprocess
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "system"))

from asking import A, Dns, race
from cluster import BUILD, until
from commands import Control
from figures import Figures, percentile
from secure import Secure, done

SERVERS, CHANGES, REVOCATIONS = 7, 300, 10
LOSS = """table ip bench {{ chain input {{ type filter hook input priority 0;
    meta l4proto {{ tcp, udp }} th dport {{ {ports} }} numgen random mod 100 < 3 drop; }}; }}"""


def spreads(host, servers, prefix):
    """Milliseconds from the first server's answer to the last one's."""
    control, took = Control(host.socket), []
    for number in range(CHANGES):
        name = f"{prefix}{number}.home.arpa"
        clients = [Dns("127.0.0.1", server.dns_port, name, A) for server in servers]
        control.announce("bench", 8080, name)
        times, _ = race({i: lambda c=c: bool(c.ask()) for i, c in enumerate(clients)}, time.monotonic())
        took.append((max(times.values()) - min(times.values())) * 1000)
        control.reported()
        for client in clients:
            client.close()
    control.close()
    return took


def revocations(c1, servers):
    """Milliseconds from the start of the command until no server answers for the machine."""
    clients = [Dns("127.0.0.1", server.dns_port, "h1.host.home.arpa", A) for server in servers]
    took = []
    for _ in range(REVOCATIONS):
        until("it is served", lambda: all(client.ask() for client in clients))
        start = time.monotonic()
        done(c1, "revoke", "h1")
        times, _ = race({i: lambda c=c: not c.ask() for i, c in enumerate(clients)}, start)
        took.append(max(times.values()) * 1000)
        done(c1, "revoke", "--undo", "h1")
    return took


def measure(secure):
    with Secure() as cluster:
        c1 = cluster.node("c1", "control", "control: {bootstrap: true}\n", join=None)
        servers = [cluster.node(f"d{i}", "dns") for i in range(SERVERS)]
        host = cluster.node("h1", "host")
        for node in cluster.nodes.values():
            until("it is ready", node.start().is_healthy)
        if secure:
            done(c1, "control secure", "--now")
            until("all know", lambda: all(node.facts()["secure"] == "yes" for node in cluster.nodes.values()))
        results = {"no loss": spreads(host, servers, "a")}
        subprocess.run(["nft", "-f", "-"], text=True, check=True,
                       input=LOSS.format(ports=", ".join(str(server.port) for server in servers)))
        results["3 % loss"] = spreads(host, servers, "b")
        subprocess.run(["nft", "delete", "table", "ip", "bench"], check=True)
        return results, revocations(c1, servers) if secure else None


def main():
    figures = Figures()
    accepts, connects, size = map(int, subprocess.check_output([BUILD / "tests" / "bench" / "handshake_cost"]).split())
    figures.add("signatures of a stream, accepting end", accepts / 1000, "ms", 0.3)
    figures.add("signatures of a stream, connecting end", connects / 1000, "ms", 0.3)
    figures.add("bytes that they add", size, "bytes", 300)
    (opened, _), (secured, revoked) = measure(False), measure(True)
    for network, values in secured.items():
        for share in 50, 90, 99:
            figures.add(f"first to last of {SERVERS} DNS servers, {network}, p{share}", percentile(values, share), "ms",
                        peer="open", peer_value=percentile(opened[network], share))
    figures.add("revoke to the last DNS server, worst", max(revoked), "ms", 100)
    print(figures.table())


main()
