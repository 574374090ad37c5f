"""Tests the filter `nsid` with real packets."""

from cluster import Cluster
from dnsquery import A, options, query, send
from test_dns_filters import NSID, Servers, WEB


def test_nsid():
    with Cluster() as cluster:
        one = Servers(cluster, ["nsid: {}"], ["nsid: {name: other}"]).wait()
        assert [options(send(server, query(WEB, A, options={NSID: b""}))) for server in one.servers] == [
            {NSID: b"d1"}, {NSID: b"other"}]
        assert options(send(one.servers[0], query(WEB, A, options={}))) == {}
