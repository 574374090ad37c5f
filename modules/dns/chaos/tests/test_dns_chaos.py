"""Tests the filter `chaos` with real packets."""

from cluster import Cluster
from dns_filter_cluster import CHAOS, Servers
from dnsquery import NOERROR, REFUSED, TXT, query, read, send


def test_chaos_queries_identify_the_server():
    with Cluster() as cluster:
        one = Servers(cluster, ["chaos: {version: none of yours}", "nsid: {}"], ["nsid: {name: other}"]).wait()
        first, second = one.servers

        def chaos(name, server=first):
            reply = send(server, query(name, TXT, CHAOS))
            return reply[3] & 15, [data[1:] for _, _, data in read(reply)]
        assert chaos("version.bind") == chaos("version.server") == (NOERROR, [b"none of yours"])
        assert chaos("HOSTNAME.bind") == chaos("id.server") == (NOERROR, [b"d1"])
        assert chaos("authors.bind") == chaos("version.bind", second) == (REFUSED, [])
