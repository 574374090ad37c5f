"""The notices of `doctor` and the log, with the rule that a node without a token file serves no store rows."""

import http.client
import json
import signal

import pytest

import previous_release
from cluster import DEADLINE_S, HIVEMIND, Cluster, free_ports, hivemind, until

ROW = "/store/settings/db"
TOKEN = "0123456789abcdef0123456789abcdef"


def start_node(cluster, name, roles, tokens=None, program=None):
    """The first node bootstraps the cluster. `tokens` is the text of the node's token file."""
    port, api = free_ports(2)
    first = next(iter(cluster.nodes.values()), None)
    text = f"join: ['127.0.0.1:{first.port}']\n" if first else "control: {bootstrap: true}\n"
    if tokens:
        (cluster.dir / f"{name}.tokens").touch(0o600)
        (cluster.dir / f"{name}.tokens").write_text(tokens)
    if "http" in roles:
        text += f"http: {{listen: '127.0.0.1:{api}', consul: yes{f', tokens: {cluster.dir}/{name}.tokens' if tokens else ''}}}\n"
    node = cluster.add(name, port, roles, text)
    node.api, node.program = api, program or node.program
    until(f"{name} is healthy", node.start().is_healthy)
    return node


def start_store(cluster):
    node = start_node(cluster, "c1", "control, host, http, store", f"{TOKEN} write\n")
    until("the dataset exists", lambda: node.cli("store create", "settings").returncode == 0)
    until("the row is saved", lambda: node.cli("store set", "settings", "db", "password=hunter2").returncode == 0)
    return node


def send(node, path, method="GET", body=None, **headers):
    """Returns the open response."""
    connection = http.client.HTTPConnection("127.0.0.1", node.api, DEADLINE_S)
    connection.request(method, path, body, {"Connection": "close", **headers})
    return connection.getresponse()


def fetch(node, *request, **headers):
    with send(node, *request, **headers) as response:
        return response.status, response.read().decode()


def run_doctor(node, *options):
    return hivemind("doctor", "-c", node.file, *options, timeout=60)


def read_report(node):
    return json.loads(run_doctor(node, "--format", "json").stdout)


def list_skipped(node):
    return [row["why"] for row in read_report(node)["skipped"] if row["check"] == "notices"]


def test_a_node_without_tokens_serves_no_rows():
    with Cluster() as cluster:
        control = start_store(cluster)
        node = start_node(cluster, "h1", "host, http")
        for path in ROW, f"{ROW}?field=password", "/store/settings", "/store/settings?sql=SELECT+1", "/%73tore/settings/db", "/store/missing/db":
            for headers in {}, {"Accept": "text/event-stream"}, {"Authorization": f"Bearer {TOKEN}"}:
                status, text = fetch(node, path, **headers)
                assert status == 403 and "http.tokens" in text and "`* read`" in text, (path, headers, text)
        assert fetch(node, ROW, "HEAD")[0] == 403
        until("the web UI can list the datasets", lambda: fetch(node, "/store")[0] == 200)
        assert fetch(control, ROW)[0] == 401 and "hunter2" in fetch(control, ROW, Authorization=f"Bearer {TOKEN}")[1]

        assert fetch(control, "/v1/kv/app/color", "PUT", "blue", Authorization=f"Bearer {TOKEN}")[0] == 200
        until("a sidecar reads its Consul key", lambda: fetch(node, "/v1/kv/app/color?raw", **{"X-Consul-Token": "old"}) == (200, "blue"))


def test_the_remedy_opens_the_rows_until_the_token_file_is_removed():
    with Cluster() as cluster:
        start_store(cluster)
        node = start_node(cluster, "h1", "host, http", "* read\n")
        until("the row is readable", lambda: "hunter2" in fetch(node, ROW)[1])
        with send(node, "/store/settings", Accept="text/event-stream") as stream:
            assert stream.status == 200
            node.file.write_text(node.text.replace(f", tokens: {cluster.dir}/h1.tokens", ""))
            node.signal(signal.SIGHUP)
            stream.read()  # times out unless the node ends the stream
        assert fetch(node, ROW)[0] == 403


def test_doctor_collects_the_notices_of_all_nodes():
    with Cluster() as cluster:
        control = start_node(cluster, "c1", "control, http")
        node, bystander = start_node(cluster, "h1", "host, http"), start_node(cluster, "h2", "host")
        assert read_report(control)["notices"] == []
        for number in range(30):
            fetch(node, f"/store/scanner{number}")
        assert fetch(node, "/store/a/;reboot'$(x)?token=secret")[0] == fetch(control, ROW)[0] == 403

        def count_notices(reader):
            return {notice["node"]: notice["count"] for notice in read_report(reader)["notices"]}

        until("each node has one notice", lambda: count_notices(control) == {"c1": 1, "h1": 31})
        report = read_report(control)
        notice, = (notice for notice in report["notices"] if notice["node"] == "h1")
        path = "/store/a/%3Breboot%27%24%28x%29"
        assert (notice["rule"], notice["site"], notice["template"]) == ("dataset_rows", None, "* read")
        assert notice["unverified"] == {"peer": "127.0.0.1", "path": path}
        assert "mode 0600" in notice["remedy"] and "user that runs the node" in notice["remedy"]
        assert "notices" in report["passed"]
        text = run_doctor(control).stdout
        assert text.count("notice: dataset_rows: ") == 1 and "\n    * read\n" in text and "on h1: 31 times" in text, text
        assert "Remedy, if these requests are legitimate: set http.tokens" in text, text
        assert f'(unverified): peer 127.0.0.1, path "{path}"' in text, text
        assert node.log.read_text().count("rule=dataset_rows") == 1

        until("a host gets the notices without the clients",
              lambda: [notice["unverified"] for notice in read_report(bystander)["notices"]] == [{"peer": None, "path": None}] * 2)

        node.signal(signal.SIGHUP)
        until("a reload clears the node's notices", lambda: count_notices(control) == {"c1": 1})
        fetch(node, ROW)
        until("the count starts again", lambda: count_notices(control) == {"c1": 1, "h1": 1})
        assert node.log.read_text().count("rule=dataset_rows") == 1, "the hour has not passed"


@pytest.mark.full
def test_a_control_node_of_the_previous_release_collects_the_notices():
    old = previous_release.build() / "bin" / "hivemind"
    with Cluster(old) as cluster:
        start_node(cluster, "c1", "control, http")
        node = start_node(cluster, "h1", "host, http", program=HIVEMIND)
        assert fetch(node, ROW)[0] == 403
        until("the control node collects", lambda: [notice["node"] for notice in read_report(node)["notices"]] == ["h1"])
        assert list_skipped(node) == []
