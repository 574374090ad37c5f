"""Tests conflicts between the service IDs of scoped tokens."""

import contextlib
import http.client
import json

from cluster import Cluster, free_ports, until

SECRET = "0123456789abcdefgh"


def test_the_longer_service_name_wins_an_id():
    with Cluster() as cluster:
        node_port, api_port = free_ports(2)
        tokens = cluster.dir / "tokens"
        tokens.touch(mode=0o600)
        tokens.write_text(f"web-{SECRET} announce web\nweb2-{SECRET} announce web2\ndb-{SECRET} admin\n")
        text = f"control: {{bootstrap: true}}\nhttp: {{listen: '127.0.0.1:{api_port}', tokens: {tokens}, consul: yes}}\n"
        until("the node is healthy", cluster.add("c1", node_port, "control, host, http", text).start().is_healthy)

        def send(team, method, path, body=None):
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", api_port, timeout=20)) as connection:
                connection.request(method, f"/v1/agent/{path}", body and json.dumps(body), {"X-Consul-Token": f"{team}-{SECRET}"})
                response = connection.getresponse()
                return json.load(response) if method == "GET" else response.status

        def register(name, instance_id, port):
            return send(name, "PUT", "service/register", {"Name": name, "ID": instance_id, "Port": port})

        assert register("web", "web2-1", 1) == register("web2", "web2-1", 2) == 200
        assert register("web", "web2-1", 1) == 200, "a renewal by the service that lost the ID"
        assert register("web2", "web2-1", 1) == 403, "the port of web; the old instance stays"
        assert send("db", "GET", "service/web2-1")["Port"] == send("db", "GET", "services")["web2-1"]["Port"] == 2
        assert send("web2", "PUT", "service/deregister/web2-1") == 200
        assert send("db", "GET", "service/web2-1")["Service"] == "web"

        # The winner cannot keep the other team from changing its own instance.
        assert register("web2", "web2-1", 2) == 200
        assert send("web", "PUT", "check/register", {"ID": "alive", "Name": "alive", "ServiceID": "web2-1", "TTL": "30s"}) == 200
        assert send("web", "PUT", "service/maintenance/web2-1?enable=true") == 200
        assert send("web", "PUT", "service/deregister/web2-1") == 200
        assert send("web", "PUT", "service/deregister/web2-1") == register("web", "web2-1", 1) == 403
        assert [check["ServiceName"] for check in send("db", "GET", "checks").values()] == ["web2"]

        assert register("db", "web-db", 3) == 200
        assert register("web", "web-db", 4) == 403, "an ID that an administrator has assigned"
