"""Tests the filter `log` with real packets."""

import contextlib
import re
import socket

from cluster import DEADLINE_S, Cluster, until
from dns_filter_cluster import WEB, Servers
from dnsquery import A, NXDOMAIN, TXT, lookup, query, send


def test_queries_are_logged():
    with Cluster() as cluster:
        one = Servers(cluster, ["acl: {deny: [127.0.0.9/32], action: drop}", "log: {}"]).wait()
        node, server = one.nodes[0], one.servers[0]
        lookup(server, "No-Such.corp.internal", TXT, tcp=True)
        assert send(server, query(WEB, 65), source="127.0.0.9", timeout=0.2) is None
        for line in ("over=udp name=\"web.corp.internal\" type=A answer=NOERROR records=1 bytes=51",
                     "over=tcp name=\"no-such.corp.internal\" type=TXT answer=NXDOMAIN records=0 bytes=",
                     "over=udp name=\"web.corp.internal\" type=HTTPS answer=none records=0 bytes=0"):
            until(line, lambda text=line: node.logged(text))
        assert node.logged('msg="dns query" module=dns client=127.0.0.9:')
        one.rewrite(["log: {sample: 10%}"])
        until("it is read", lambda: node.logged('msg="configuration read"'))
        for i in range(600):
            assert lookup(server, f"sampled{i}.corp.internal", A)[0] == NXDOMAIN
        until("some are logged", lambda: 20 < node.log.read_text().count('name="sampled') < 150)


def test_log_reports_what_was_sent():
    """Answers that `rrl` cuts or drops, whichever of the two stands first."""
    limit = "rrl: {responses_per_second: 10}"
    with Cluster() as cluster:
        one = Servers(cluster, [limit, "log: {}"], ["log: {}", limit]).wait(source="127.1.0.1")
        for node, server in zip(one.nodes, one.servers):
            def logged(log=node.log):
                answers = re.findall(r'name="n\d+\.corp.* answer=(\S+) records=0 ', log.read_text())
                return len(answers) == 100 and {answer: answers.count(answer) for answer in set(answers)}

            with socket.socket(type=socket.SOCK_DGRAM) as sock:
                sock.connect(server)
                for i in range(100):
                    sock.send(query(f"n{i}.corp.internal", A))
                counts = until("all are logged", logged)
                sock.settimeout(DEADLINE_S)
                replies = [sock.recv(4096) for _ in range(100 - counts.get("none", 0))]
                sock.settimeout(0.5)
                with contextlib.suppress(TimeoutError):
                    while True:
                        replies.append(sock.recv(4096))
            cut = sum(1 for reply in replies if reply[2] & 2)
            sent = {"NXDOMAIN": len(replies) - cut, "truncated": cut, "none": 100 - len(replies)}
            assert all(sent.values()) and counts == sent, (counts, sent)
