"""Three nodes with the store, and access to their rows through the CLI, the HTTP API and the database file."""

import contextlib
import json
import sqlite3
import urllib.error
import urllib.request

from cluster import free_ports, until

TOKEN = "0123456789abcdef-all"
BOB = "0123456789abcdef-bob"
ONE_ROW = "0123456789abcdef-row"


def three(cluster, net=None, http=None, data=None, env=None):
    """Three control nodes with role store, in namespaces of their own if there is a net. `http`: ports for role http."""
    addresses = [netns.address for netns in net.namespaces] if net else ["127.0.0.1"] * 3
    ports = [9610] * 3 if net else free_ports(3)
    joins = ", ".join(f"{address}:{port}" for address, port in zip(addresses, ports))
    text = f"join: [{joins}]\ncontrol: {{bootstrap: true, unresponsive_grace: 0s}}\n"
    tokens = cluster.dir / "tokens"
    tokens.write_text(f"{TOKEN} admin\n{BOB} write blog/inbox:*\n{ONE_ROW} write blog/a\n")
    tokens.chmod(0o600)
    nodes = [cluster.add(f"s{i + 1}", ports[i], "control, host, store", text, host=addresses[i], data=(data or {}).get(i))
             for i in range(3)]
    for i, node in enumerate(nodes):
        if http:
            node.file.write_text(node.text.replace("store]", "store, http]") +
                                 f"http: {{listen: '127.0.0.1:{http[i]}', tokens: {tokens}}}\n")
        node.inside = net.namespaces[i].inside if net else []
        node.start(env)
    for node in nodes:
        until(f"{node.name} is healthy", node.is_healthy)
    until("all know each other", lambda: len(nodes[0].members()) == 3)
    return nodes


def run(node, command, *arguments, code=0):
    """Runs `hivemind store COMMAND` and checks its exit code. Returns stdout, or stderr if `code` is not 0."""
    done = node.cli(f"store {command}", *arguments)
    assert done.returncode == code, (command, arguments, done)
    return done.stdout if code == 0 else done.stderr


def row(node, key, dataset="blog"):
    """Returns the row, or None if `store get` fails."""
    done = node.cli("store get", dataset, key, "--format", "json")
    return json.loads(done.stdout)["row"] if done.returncode == 0 else None


def exported(node):
    """All rows; of a node that starts, why there are none."""
    done = node.cli("store export", "blog")
    return sorted((done.stdout or done.stderr).splitlines())


def http_request(port, method, path, body=None, token=TOKEN, accept="application/json"):
    """The status of an answer, and its JSON or text."""
    request = urllib.request.Request(f"http://127.0.0.1:{port}/store{path}", method=method,
                                     data=body if body is None or isinstance(body, bytes) else json.dumps(body).encode(),
                                     headers={"Authorization": f"Bearer {token}", "Accept": accept})
    try:
        with urllib.request.urlopen(request, timeout=10) as answer:
            status, text, kind = answer.status, answer.read(), answer.headers["Content-Type"]
    except urllib.error.HTTPError as error:
        status, text, kind = error.code, error.read(), "application/json"
    return status, json.loads(text) if kind == "application/json" else text


class Stream:
    """Follows rows by an event stream."""

    def __init__(self, port, path, last=None):
        headers = {"Authorization": f"Bearer {TOKEN}", "Accept": "text/event-stream"}
        request = urllib.request.Request(f"http://127.0.0.1:{port}/store{path}",
                                         headers=headers | ({"Last-Event-ID": last} if last else {}))
        self.answer = urllib.request.urlopen(request, timeout=20)
        self.id = last

    def next(self):
        """The next event: its name, or its row."""
        event = {}
        while True:
            line = self.answer.readline().decode().rstrip("\n")
            if line:
                name, _, value = line.partition(":")
                event[name] = value.removeprefix(" ")
                self.id = event[name] if name == "id" else self.id
            elif "data" in event:
                return event.get("event") or (json.loads(event["data"])["key"], json.loads(event["data"])["row"])
            else:
                event = {}


def own_rows(node):
    """The rows in the file of this node, as a SQL tool reads them."""
    with contextlib.suppress(ValueError, sqlite3.OperationalError):
        file, = (node.data / "store").glob("blog-*.db")
        with contextlib.closing(sqlite3.connect(f"file:{file}?mode=ro", uri=True)) as rows:
            return {key: json.loads(row) for key, row in rows.execute("SELECT key, row FROM rows")}
    return {}
