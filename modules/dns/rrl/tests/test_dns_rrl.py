"""Tests the filter `rrl` with real packets, together with `cookies`."""

import time

from cluster import DEADLINE_S, Cluster, until
from dns_filter_cluster import COOKIE, NSID, WEB, Servers, flood
from dnsquery import A, FORMERR, NOERROR, lookup, options, query, send
from propagation import wait_until_applied


def test_rrl_limits_spoofed_floods_but_not_clients_with_cookies():
    """A flood whose addresses are forged gets no more bytes than it sends, and none of its answers
    beyond the limit is longer than the question. Who has a cookie has no limit, at any server."""
    with Cluster() as cluster:
        chain = ["cookies: {}", "nsid: {}", "rrl: {responses_per_second: 20, exempt: [127.1.0.0/16]}"]
        one = Servers(cluster, chain, chain).wait(source="127.1.0.1")
        server = one.servers[0]
        for question in (query(WEB, A, options={NSID: b"", COOKIE: b"8 bytes."}), query(WEB, A)):
            start = time.monotonic()
            sent, replies = flood(server, question, 3000)
            seconds = max(5, time.monotonic() - start + 2)
            cut = [reply for reply in replies if reply[2] & 2]
            assert len(cut) > 100 and max(map(len, cut)) <= len(question), len(cut)
            assert len(replies) - len(cut) <= 20 * seconds and sum(map(len, replies)) <= sent
        assert lookup(server, WEB, A, tcp=True)[0] == NOERROR
        assert int(one.nodes[0].facts()["dns.filter_dropped"]) > 100

        wait_until_applied(one.control, *one.nodes)
        first = send(server, query(WEB, A, options={COOKIE: b"8 bytes."}), source="127.1.0.1")
        cookie = options(first)[COOKIE]
        assert len(cookie) == 24 and cookie[:9] == b"8 bytes.\1"
        assert options(send(one.servers[1], query(WEB, A, options={COOKIE: cookie}), source="127.1.0.1")) == {
            COOKIE: cookie}, "the other server knows it"
        other = options(send(server, query(WEB, A, options={COOKIE: cookie}), source="127.1.0.2"))[COOKIE]
        assert other != cookie, "an address has its own"
        assert send(server, query(WEB, A, options={COOKIE: b"short"}))[3] & 15 == FORMERR

        def own_cookie():
            reply = send(server, query(WEB, A, options={COOKIE: b"8 bytes."}), timeout=0.2)
            return reply and options(reply).get(COOKIE)
        _, replies = flood(server, query(WEB, A, options={COOKIE: until("a cookie", own_cookie)}), 200, silence=DEADLINE_S)
        assert len(replies) == 200 and not any(reply[2] & 2 for reply in replies)
