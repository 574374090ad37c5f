"""Role store: several followers of a dataset at one node."""

from cluster import Cluster, free_ports, until
from store_cluster import Stream, http_request, run, three


def test_a_client_that_does_not_read_blocks_no_other_stream():
    """It holds up nobody: neither as the oldest stream of its node, nor when another one ends."""
    with Cluster() as cluster:
        ports = free_ports(3)
        nodes = three(cluster, http=ports)
        port = ports[0]
        run(nodes[0], "create", "news")
        until("it is there", lambda: http_request(port, "PUT", "/news/flag", {"x": 0})[0] == 200)
        asleep = Stream(port, "/news")
        for x in 1, 2:
            awake, leaving = Stream(port, "/news/flag"), Stream(port, "/news/flag")
            assert [awake.next(), awake.next()] == [("flag", {"x": x - 1}), "live"]
            for i in range(20):  # more than the sockets hold
                http_request(port, "PUT", "/news/large", {"x": f"{x}{i:03}" * 75000})
                http_request(port, "PUT", "/news/flag", {"i": i})
                while awake.next() != ("flag", {"i": i}):
                    pass
            leaving.answer.close()
            http_request(port, "PUT", "/news/flag", {"x": x})
            while awake.next() != ("flag", {"x": x}):
                pass
            awake.answer.close()
        asleep.answer.close()
