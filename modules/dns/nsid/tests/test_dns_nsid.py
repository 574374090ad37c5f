"""Tests the filter `nsid` with real packets."""

from cluster import Cluster
from dns_filter_cluster import NSID, WEB, Servers
from dnsquery import A, options, query, send


def test_nsid_identifies_the_server():
    with Cluster() as cluster:
        one = Servers(cluster, ["nsid: {}"], ["nsid: {name: other}"]).wait()
        assert [options(send(server, query(WEB, A, options={NSID: b""}))) for server in one.servers] == [
            {NSID: b"d1"}, {NSID: b"other"}]
        assert options(send(one.servers[0], query(WEB, A, options={}))) == {}
