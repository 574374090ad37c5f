"""Role store: datasets, with real nodes."""

import contextlib
import json
import os
import pathlib
import re
import select
import shutil
import signal
import socket
import sqlite3
import subprocess
import threading
import time
import urllib.error
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

import pytest

import namespaces
from cluster import ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, until
from paths import CLOCK_LIBRARY
from propagation import wait_until_applied
from store_cluster import BOB, ONE_ROW, TOKEN, Stream, exported, http_request, own_rows, row, run, three

pytestmark = pytest.mark.slow


def between_answers(node, act):
    """A socket that leads to the node's, and calls `act` before the question behind the first long answer."""
    path = f"{node.socket}-between"
    pathlib.Path(path).unlink(missing_ok=True)
    server = socket.socket(socket.AF_UNIX)
    server.bind(path)
    server.listen()

    def carry():
        with server, server.accept()[0] as client, socket.socket(socket.AF_UNIX) as control:
            control.connect(str(node.socket))
            carried = 0
            while data := (ready := select.select([client, control], [], [])[0][0]).recv(1 << 20):
                if ready is client and carried > 500000:
                    act()
                    carried = -1 << 30
                carried += len(data) if ready is control else 0
                (control if ready is client else client).sendall(data)
    threading.Thread(target=carry, daemon=True).start()
    return path


@pytest.mark.parametrize("transport", ["cli", "http"])
def test_queries_of_disconnected_clients_are_not_started(transport):
    """Each query takes a second, so about five queries would start within the queueing time."""
    endless = "WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n) SELECT max(x) FROM n"
    port, http_port = free_ports(2)
    with Cluster() as cluster, ThreadPoolExecutor(1) as pool:
        tokens = cluster.dir / "tokens"
        tokens.touch(0o600)
        tokens.write_text("* read\n")
        node = cluster.add("s1", port, "control, store, http",
                           f"control: {{bootstrap: true}}\nhttp: {{listen: '127.0.0.1:{http_port}', tokens: {tokens}}}\n").start()
        until("the node is healthy", node.is_healthy)
        run(node, "create", "blog")
        run(node, "set", "blog", "a", "x=1")
        started = set()

        def count_queries():
            started.update(subprocess.run(["pgrep", "-P", str(node.process.pid)], capture_output=True, check=False).stdout.split())
            return len(started)

        with contextlib.ExitStack() as clients:
            for _ in range(10):
                if transport == "cli":
                    command = [HIVEMIND, "store", "query", "blog", endless, "--socket", node.socket]
                    clients.callback(clients.enter_context(subprocess.Popen(command, env=ENVIRONMENT)).kill)
                else:
                    connection = clients.enter_context(socket.create_connection(("127.0.0.1", http_port)))
                    connection.sendall(f"GET /store/blog?sql={urllib.parse.quote(endless)} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
            until("the clients are queued", lambda: count_queries() >= (2 if transport == "cli" else 1))
        # Only the last query may start, but the HTTP server needs two seconds to distinguish a half-close.
        limit = count_queries() + (1 if transport == "cli" else 4)
        last = pool.submit(node.cli, "store query", "blog", endless, "--timeout", "15s")
        until("the last query has ended", lambda: count_queries() and last.done())
        assert "time limit" in last.result().stderr and len(started) <= limit, (last.result(), started)


def test_a_query_behind_slow_queries_is_refused_with_the_reason():
    endless = "WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n) SELECT max(x) FROM n"
    with Cluster() as cluster, ThreadPoolExecutor(12) as clients:
        node = cluster.add("s1", free_ports(1)[0], "control, store", "control: {bootstrap: true}\n").start()
        until("the node is healthy", node.is_healthy)
        run(node, "create", "blog")
        run(node, "set", "blog", "a", "x=1")
        errors = list(clients.map(lambda _: node.cli("store query", "blog", endless, "--timeout", "15s").stderr, range(12)))
        refusals = [error for error in errors if "time limit" not in error]
        assert refusals and all("slow queries" in error for error in refusals), errors


def test_a_row_reaches_every_replica():
    with Cluster() as cluster:
        a, b, c = three(cluster)
        assert "replicas on s" in run(a, "create", "blog")
        file = pathlib.Path(cluster.dir / "photo")
        file.write_bytes(bytes(range(256)))
        assert "saved on" in run(a, "set", "blog", "user:ann", "name=Ann", "age:=33", f"photo=@{file}"), "it is ready soon"
        for node in a, b, c:
            until(f"{node.name} has the row", lambda node=node: (row(node, "user:ann") or {}).get("age") == 33)
        assert run(b, "get", "blog", "user:ann", "name") == "Ann\n"
        photo = subprocess.run([HIVEMIND, "store", "get", "blog", "user:ann", "photo", "--socket", c.socket],
                               capture_output=True, env=ENVIRONMENT, check=True)
        assert photo.stdout == file.read_bytes()
        output = run(b, "set", "blog", "user:ann", "name=Anna")
        assert "saved on" in output and "of 3 replicas" in output, output
        until("the field is everywhere", lambda: all(row(n, "user:ann")["name"] == "Anna" for n in (a, b, c)))
        assert row(c, "user:ann")["age"] == 33
        assert json.loads(run(c, "get", "blog", "user:ann"))["age"] == 33
        assert "did you mean blog" in run(a, "status", "blgo", code=3)
        assert [item["key"] for item in a.json("store list", "blog")] == ["user:ann"]
        run(c, "delete", "blog", "user:ann", "age")
        until("the field is gone", lambda: all("age" not in row(n, "user:ann") for n in (a, b, c)))
        assert "valid UTF-8" in run(c, "delete", "blog", "user:ann", "\udcff", code=2)
        for key, location in ("todo:a", 2), ("todo:b", 1):
            run(a, "set", "blog", key, f"place:={location}")
        listed = run(a, "list", "blog", "todo:", "--by", "place")
        assert 0 < listed.find("todo:b") < listed.find("todo:a"), listed

        def take(*lines):
            return subprocess.run([HIVEMIND, "store", "import", "blog", "--socket", a.socket], capture_output=True, text=True,
                                  input="\n".join(lines), env=ENVIRONMENT, check=False).stderr
        assert "too big integer" in take('{"put": "c", "row": {"n": 12345678901234567890}}')
        assert "line 3 does not have the form" in take('{"put": "c", "row": {}}', "", '{"get": "c"}') and row(a, "c") == {}
        output = take('{"put": "past", "row": {"until": 17}}', '{"put": "c", "row": {"x": 1}}', '{"put": "d", "row": {"": 1}}')
        assert "skipped line 1: row past" in output and "row d: a field name" in output and "line 3 was refused" in output, output
        assert row(a, "c") == {"x": 1}
        assert "use a different field name" in run(a, "set", "blog", "shop", "from:=9", "until:=17", code=2)
        numbers = {"price": 19.99, "at": 1767204123.5, "sum": 1234567.89, "odd": 0.1 + 0.2, "large": 1e300, "whole": 2.0, "text": "19.989999999999998"}
        run(a, "set", "blog", "cup", *[f"{name}:={json.dumps(value)}" for name, value in numbers.items()])
        assert row(a, "cup") == numbers and run(a, "get", "blog", "cup", "price") == "19.99\n"
        assert "19.99," in run(a, "get", "blog", "cup") and '"price":19.99,' in run(a, "export", "blog")
        assert "0.30000000000000004  19.99" in run(a, "query", "blog", "SELECT row->>'odd', row->>'price', zeroblob(1) FROM rows WHERE key = 'cup'")
        take(*[json.dumps({"put": f"long:{i}", "row": {"at": 9 - i, "x": "x" * 300000}}) for i in range(7)])
        for options, order in (("--last", "5"), "23456"), (("--by", "at"), "6543210"), (("--by", "at", "--last", "6"), "543210"):
            listed = run(a, "list", "blog", "long:", *options)
            assert "".join(line[5] for line in listed.splitlines()[1:]) == order, (options, len(listed))
        # The last row of an answer is deleted before the next question.
        for options, row_at_edge, order in (("--by", "at"), 4, "6543210"), (("--by", "at", "--last", "6"), 2, "543210"):
            path = between_answers(a, lambda key=f"long:{row_at_edge}": run(a, "delete", "blog", key))
            done = subprocess.run([HIVEMIND, "store", "list", "blog", "long:", *options, "--socket", path], capture_output=True, text=True,
                                  env=ENVIRONMENT, check=False)
            assert done.returncode == 0 and "".join(line[5] for line in done.stdout.splitlines()[1:]) == order, (options, done.stderr)
            assert "anymore" in done.stderr, done.stderr
            take(json.dumps({"put": f"long:{row_at_edge}", "row": {"at": 9 - row_at_edge, "x": "x" * 300000}}))
        run(a, "delete", "blog", "user:ann")
        until("the row is gone", lambda: not any(row(n, "user:ann") for n in (a, b, c)))
        run(a, "drop", "blog", "--yes")
        run(a, "create", "blog")
        plain = cluster.add("h1", free_ports(1)[0], "host", f"join: [127.0.0.1:{a.port}]\n").start()
        until("it is healthy", plain.is_healthy)
        assert "h1 is not a member with the store role" in run(a, "add", "blog", "h1", code=2)
        passes_on = cluster.add("s4", free_ports(1)[0], "host, store", f"join: [127.0.0.1:{a.port}]\ntags: ['location=59.33,18.06']\n").start()
        until("it is healthy", passes_on.is_healthy)
        for i in range(4):  # it is the only one that says where it is
            assert "replicas on s4\n" in run(passes_on, "create", f"far{i}", "--replicas", "1")
        run(passes_on, "add", "far0", "s1")
        a.signal(signal.SIGSTOP)
        assert passes_on.cli("store remove", "far0", "s4", "--timeout", "2s").returncode, "the other replica may have nothing yet"
        assert "no other " in passes_on.cli("leave", "--timeout", "2s").stderr
        a.signal(signal.SIGCONT)
        until("all have a row", lambda: run(passes_on, "set", "blog", "k", "v:=1") and all(row(node, "k") for node in (a, b, c)))
        names = [replica["node"] for replica in a.json("store status", "blog")[0]["replicas"]]
        first, other, _ = sorted((a, b, c), key=lambda node: names.index(node.name))
        first.signal(signal.SIGSTOP)
        run(passes_on, "set", "blog", "k", "v:=2")  # another replica is asked when the first one does not answer
        run(other, "set", "blog", "k", "v:=3")
        first.signal(signal.SIGCONT)
        run(first, "set", "blog", "later", "v:=4")
        until("the others have what it wrote", lambda: row(other, "later"))
        assert row(other, "k") == {"v": 3}, "a replica that stood still does not make an old write again"
        both = [cluster.add(name, free_ports(1)[0], "host, store", f"join: [127.0.0.1:{a.port}]\n").start() for name in ("s5", "s6")]
        for node in both:
            until("it is healthy", node.is_healthy)
            wait_until_applied(a, node)
            run(a, "add", "far0", node.name)
        for name in "s1", "s4":  # s1 may have removed s4 when it went on, as it had the request, and all rows
            until("others have all", lambda name=name: a.cli("store remove", "far0", name).returncode == 0 or
                  name not in (replica["node"] for replica in a.json("store status", "far0")[0]["replicas"]))
        until("both know that", lambda: all(str(node.json("store status", "far0")).count("ready'") == 2 for node in both))
        with ThreadPoolExecutor(2) as pool:
            left = list(pool.map(lambda node: node.cli("leave"), both))
        assert sorted(done.returncode for done in left) == [0, 1], left
        stays = next(node for node, done in zip(both, left) if done.returncode)
        run(stays, "add", "far0", "s4")
        passes_on.kill()
        until("it is found gone", lambda: "s4" not in a.members() and "s4" not in stays.members())
        assert "`hivemind store add far0 NODE`" in stays.cli("leave").stderr, "nobody has to wait for a machine that is gone"
        assert [node.stop() for node in (a, b, c)] == [0] * 3


def test_the_last_control_node_keeps_its_replicas():
    with Cluster() as cluster:
        a = cluster.add("s1", free_ports(1)[0], "control, host, store", "control: {bootstrap: true}\n").start()
        until("it is healthy", a.is_healthy)
        b = cluster.add("s2", free_ports(1)[0], "host, store", f"join: [127.0.0.1:{a.port}]\n").start()
        until("it is healthy", b.is_healthy)
        run(a, "create", "blog")
        until("both have all", lambda: str(b.json("store status", "blog")).count("ready'") == 2)
        assert "node s1 is the whole control plane" in a.cli("leave").stderr
        assert "s1" in run(b, "status", "blog"), "a leave that is refused changes nothing"


LATER = "hgIRAAAAAAABBQCAgICAgICAgEA"  # a version with a change of the far future


def test_removing_the_role_keeps_the_only_copy_of_the_rows():
    with Cluster() as cluster:
        node = cluster.add("s1", free_ports(1)[0], "control, store", "control: {bootstrap: true}\n").start()
        until("a dataset is made", lambda: node.cli("store create", "blog").returncode == 0)
        run(node, "set", "blog", "k", "v:=1")
        for roles, is_missed in ("control", True), ("control, store", False):
            node.stop()
            node.file.write_text(node.text.replace("control, store", roles))
            node.start()
            until("doctor is told", lambda: node.is_healthy() and ("failing role store" in node.facts()) == is_missed)
        until("the row is there", lambda: row(node, "k"))
        other = cluster.add("s2", free_ports(1)[0], "host, store", f"join: [127.0.0.1:{node.port}]\n").start()
        until("another machine has the role", other.is_healthy)
        node.stop()
        node.file.write_text(node.text.replace("control, store", "control"))
        node.start()
        until("the dataset seems lost", lambda: " gone" in other.cli("store status", "blog").stdout)
        until("it is dropped, as doctor proposes", lambda: other.cli("store drop", "blog", "--yes").returncode == 0)
        node.stop()
        node.file.write_text(node.text)
        node.start()
        until("the machine names its file", lambda: "a leftover file" in node.cli("status").stdout)
        until("a write that follows the drop has arrived", lambda: node.cli("store create", "blog").returncode == 0)
        run(node, "set", "blog", "k", "v:=2")
        assert len(list((node.data / "store").glob("blog-*.db"))) == 2, "the only copy of its rows is deleted"


def test_rows_are_read_and_written_over_http():
    with Cluster() as cluster:
        ports = free_ports(3)
        nodes = three(cluster, http=ports)
        one, other = ports[:2]
        run(nodes[0], "create", "blog")
        # A node forwards writes until its replica is ready, so its reads without a version could miss them.
        until("the replicas are ready", lambda: all(node.facts().get("store.blog") == "ready" for node in nodes))
        assert http_request(one, "PUT", "/blog/user:ann", {"name": "Ann", "x": 1})[0] == 200
        status, saved = http_request(one, "PATCH", "/blog/user:ann", {"bio": "hi", "x": None})
        assert status == 200 and saved["acks"] >= 2 and saved["key"] == "user:ann", saved
        read = http_request(other, "GET", f"/blog/user:ann?version={saved['version']}")
        assert read[0] == 200 and read[1]["row"] == {"bio": "hi", "name": "Ann"}, read
        with contextlib.ExitStack() as stack:  # those who wait for a version that nobody has leave room for others
            waits = [stack.enter_context(socket.create_connection(("127.0.0.1", one))) for _ in range(600)]
            start = time.monotonic()
            for client in waits:
                client.sendall(f"GET /store/blog?version={LATER} HTTP/1.0\r\nAuthorization: Bearer {TOKEN}\r\n\r\n".encode())
            sent = time.monotonic()
            assert b" 504 " in waits[0].recv(100)
            assert time.monotonic() - start < 4 or sent - start > 1, "the first one waits to its end"
        posts = [http_request(one, "POST", "/blog/timeline:", {"post": i})[1]["key"] for i in range(5)]
        assert posts == sorted(posts) and posts[0].startswith("timeline:"), posts
        http_request(one, "PUT", "/blog/cup", b'{"price": 19.99}')
        assert http_request(one, "GET", "/blog/cup?field=price")[1] == 19.99
        last = http_request(one, "GET", "/blog?prefix=timeline:&last=2")[1]
        assert [item["row"]["post"] for item in last["rows"]] == [3, 4], last
        assert http_request(one, "GET", "/blog/user:ann?field=name")[1] == "Ann"
        http_request(one, "DELETE", f"/blog/{posts[0]}")
        changed = http_request(one, "GET", f"/blog?since={last['version']}")[1]["rows"]
        assert changed == [{"key": posts[0], "row": None}], changed
        http_request(one, "PUT", "/blog/photo", {"jpg": {"base64": "AAEC/w=="}})
        assert http_request(one, "GET", "/blog/photo?field=jpg")[1] == b"\x00\x01\x02\xff"
        assert all(http_request(one, "POST", "/blog", [{how: "k" * size, "row": {}}])[0] == 400 for how, size in (("append", 4090), ("put", 4097)))
        assert http_request(one, "POST", "/blog", [{"put": "a", "row": {"x": 1}}, {"delete": "photo"}])[0] == 200
        assert http_request(one, "GET", "/blog/photo")[0] == 404 and http_request(one, "GET", "/blog/a")[1]["row"] == {"x": 1}
        for key, behind in ("b", ""), ("d", "todo:b"), ("c", "todo:b"), ("a", ""):
            assert http_request(one, "PUT", f"/blog/todo:{key}?by=place&behind={behind}", {"x": key})[0] == 200
        assert http_request(one, "PATCH", "/blog/todo:a?by=place&behind=todo:d")[0] == 200
        odd = '$[a."é'
        http_request(one, "POST", "/blog", [{"put": f"odd:{i}", "row": {odd: -i}} for i in range(3)])
        listed = http_request(one, "GET", f"/blog?prefix=odd:&by={urllib.parse.quote(odd)}")[1]["rows"]
        assert [item["key"] for item in listed] == ["odd:2", "odd:1", "odd:0"], listed
        assert http_request(one, "PUT", f"/blog/odd:3?by={urllib.parse.quote(odd)}&behind=odd:2", {})[0] == 400, "positions are strings"
        for query, order in ("&first=9", "bcda"), ("&last=2", "da"), ("&first=2", "bc"):
            listed = http_request(one, "GET", f"/blog?prefix=todo:&by=place{query}")[1]["rows"]
            assert "".join(item["row"]["x"] for item in listed) == order, listed
        for way, edge, order in ("first", "after", "bcda"), ("last", "before", "adcb"):  # page by page
            for at, key in enumerate(order[1:]):
                page = http_request(one, "GET", f"/blog?prefix=todo:&by=place&{way}=1&{edge}=todo:{order[at]}")[1]["rows"]
                assert [item["key"] for item in page] == ["todo:" + key], (way, page)
        http_request(one, "DELETE", "/blog/todo:c")
        assert "row todo:c does not exist" in http_request(one, "GET", "/blog?prefix=todo:&by=place&after=todo:c")[1]["error"]
        assert http_request(one, "PUT", "/blog/todo:e?by=place&behind=todo:c", {})[0] == 404, "it would become the first"
        sql = "SELECT key, row->>'x' AS x FROM rows WHERE key LIKE 'todo:%' ORDER BY key"
        report = http_request(one, "GET", f"/blog?sql={urllib.parse.quote(sql)}")[1]
        assert report["columns"] == ["key", "x"] and report["rows"][0] == ["todo:a", "a"], report
        until("the other replica has the row", lambda: "todo:a  a" in run(nodes[1], "query", "blog", sql))
        for value, text in (("1e999", "Inf"), ("x'ff'", None), ("1.5", 1.5), ("''", ""), ("typeof(fts3_tokenizer('simple'))", "null"),
                            ("value FROM json_each('[7]')", 7)):
            assert http_request(one, "GET", f"/blog?sql=SELECT%20{urllib.parse.quote(value)}")[1]["rows"] == [[text]], value
        endless = "WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n) SELECT max(x) FROM n"
        for wrong, message in (("SELECT fields('', 1, 2, 3)", "wrong number"), ("DELETE FROM kept", "not authorized"), (endless, "time limit"), ("SELEC", "syntax"),
                               ("SELECT length(hex(zeroblob(400000000)))", "limit of 64 MiB"),
                               ("SELECT instr(hex(zeroblob(4000000)), hex(zeroblob(400000)) || '1')", "time limit"),
                               ("WITH t0 AS (SELECT 1)" + "".join(f", t{i} AS (SELECT 1 FROM t{i-1} a, t{i-1} b)" for i in range(1, 25))
                                + " SELECT 1 FROM t24 LIMIT 0", "the query exceeded"),
                               ("ATTACH '/etc/passwd' AS p", "not authorized"), ("PRAGMA journal_mode=off", "not authorized")):
            status, report = http_request(one, "GET", f"/blog?sql={urllib.parse.quote(wrong)}")
            assert status == 400 and message in report["error"], (wrong, report)
        assert http_request(one, "PUT", "/blog/until", {}, token=TOKEN)[0] == 200
        http_request(one, "PUT", "/blog/short?ttl=100ms", {"x": 1})
        until("it has ended", lambda: http_request(one, "GET", "/blog/short")[0] == 404)
        for method, path, body, status, message in (
                ("PUT", "/blgo/a", {}, 404, "did you mean blog?"), ("PUT", "/blog/a", b'{"a": 1,}', 400, "column"),
                ("PUT", "/blog/a", b'{"a": ' + b"[" * 2000 + b"]" * 2000 + b"}", 400, "32 levels"),
                ("POST", "/blog", b'[{"put": "a", "row": {"a": 1, "\\u0061": 2}}]', 400, "duplicate"),
                ("PUT", "/blog/a", [], 400, "object"), ("PUT", "/blog/a", {"a": "x" * 700000}, 413, "614400"),
                ("POST", "/blog", [{"put": "b", "row": {}}, {"get": "b"}], 400, "change 2"),
                ("POST", "/blog", [{"delete": "a", "field": "x"}], 400, "change 1"),
                ("GET", "/blog/a?version=no", None, 400, "version"), ("GET", "/blog/b", None, 404, "row b does not exist")):
            report = http_request(one, method, path, body)
            assert report[0] == status and message in report[1]["error"], (method, path, report)
        # A row stays within its limits, however many changes it gets, and whatever else is in the request.
        http_request(one, "PUT", "/blog/full", {f"a{i}": i for i in range(1000)})
        for changes in ([{"delete": "a"}, {"patch": "full", "row": {f"b{i}": i for i in range(1000)}}],
                        [{"delete": "a"}] + [{"patch": "a", "row": {f"x{i}": "x" * 250000}} for i in range(3)]):
            status, report = http_request(one, "POST", "/blog", changes)
            assert status == 413 and "the limits are 1026 fields" in report["error"], report
            assert http_request(one, "GET", "/blog/a")[0] == 200 and len(http_request(one, "GET", "/blog/full")[1]["row"]) == 1000
        assert http_request(one, "PUT", "/blog/full", b'{"x":[1e5' + b",1e5" * 120000 + b"]}")[0] == 413, "numbers that become longer"
        assert http_request(one, "PUT", "/blog/b?acks=3", {"x": 1})[0] == 200
        assert http_request(one, "PUT", "/blog/inbox:bob", {"x": 1}, token=BOB)[0] == 200
        assert http_request(one, "PUT", "/blog/user:ann", {"x": 1}, token=BOB)[0] == 403
        assert http_request(one, "PUT", "/blog/a", {"x": 1}, token="wrong")[0] == 401
        assert [http_request(one, method, "/blog/a", {"x": 1}, token=ONE_ROW)[0] for method in ("PUT", "POST")] == [200, 403]
        assert not nodes[0].logged("changed over http"), "a line for each row"
        # A replica is removed while it takes writes: those that it has answered are with the others.
        until("all have what it has", lambda: nodes[0].cli("store remove", "blog", "s2").returncode == 0)
        run(nodes[0], "add", "blog", "s2")
        until("it is ready", lambda: nodes[1].facts().get("store.blog") == "ready")
        removed = threading.Event()

        def write_some(writer):
            keys = []
            for i in range(1000):
                if removed.is_set():
                    break
                if http_request(other, "PUT", f"/blog/busy:{writer}:{i}", {})[0] == 200:
                    keys.append(f"busy:{writer}:{i}")
            return keys

        with ThreadPoolExecutor(8) as pool:
            writers = [pool.submit(write_some, i) for i in range(8)]
            with contextlib.ExitStack() as stack:
                stack.callback(removed.set)
                until("others have its rows", lambda: nodes[0].cli("store remove", "blog", "s2").returncode == 0)
            written = {(key,) for writer in writers for key in writer.result()}
        until("all are there", lambda: written <= set(own_keys(nodes[0])))
        # SQL tools read the same rows from the file, and a start restores a missing view.
        listed = {item["key"]: item["row"] for item in http_request(one, "GET", "/blog")[1]["rows"]}
        assert len(listed) > 15 and own_rows(nodes[0]) == listed
        nodes[0].stop()
        file, = (nodes[0].data / "store").glob("blog-*.db")
        with contextlib.closing(sqlite3.connect(file)) as old:
            old.executescript("DROP VIEW rows")
        nodes[0].start()
        until("the view is there again", lambda: own_rows(nodes[0]) == listed)
        run(nodes[1], "drop", "blog", "--yes")
        run(nodes[1], "create", "blog")
        until("there is another one", lambda: http_request(other, "GET", "/blog")[0] == 200)
        assert "read all rows again" in http_request(other, "GET", f"/blog?since={last['version']}")[1]["error"]


def test_a_follower_receives_every_change():
    with Cluster() as cluster:
        ports = free_ports(3)
        nodes = three(cluster, http=ports)
        one, other = ports[:2]
        run(nodes[0], "create", "blog")
        until("it is there", lambda: http_request(one, "PUT", "/blog/inbox:bob:1", {"x": 1})[0] == 200)
        http_request(one, "PUT", "/blog/inbox:eve:1", {"x": 1})
        until("both have it", lambda: http_request(other, "GET", "/blog/inbox:eve:1")[0] == 200)
        bob, row_of_bob = Stream(other, "/blog?prefix=inbox:bob:"), Stream(other, "/blog/inbox:bob:1")
        assert [bob.next(), bob.next()] == [("inbox:bob:1", {"x": 1}), "live"]
        assert [row_of_bob.next(), row_of_bob.next()] == [("inbox:bob:1", {"x": 1}), "live"]
        http_request(one, "PUT", "/blog/inbox:eve:2", {"x": 2})
        start = time.monotonic()
        http_request(one, "PUT", "/blog/inbox:bob:2", {"x": 2})
        assert bob.next() == ("inbox:bob:2", {"x": 2})
        print(f"followed after {(time.monotonic() - start) * 1000:.1f} ms")
        last = bob.id
        bob.answer.close()
        http_request(one, "DELETE", "/blog/inbox:bob:1")
        http_request(one, "PUT", "/blog/inbox:bob:3", {"x": 3})
        assert row_of_bob.next() == ("inbox:bob:1", None)
        try:
            assert not Stream(one, "/blog", "x" * 4100), "no message has room for such an id"
        except urllib.error.HTTPError as error:
            assert error.code == 400
        again = Stream(one, "/blog?prefix=inbox:bob:", last)
        seen = {}
        while (event := again.next()) != "live":
            seen.update([event])
        assert seen.get("inbox:bob:1", "") is None and seen["inbox:bob:3"] == {"x": 3}, seen
        http_request(other, "PUT", "/blog/inbox:bob:4", {"x": 4})
        assert again.next() == ("inbox:bob:4", {"x": 4})
        nodes[2].kill()  # it may have prolonged the next row, which is not deleted before it is back
        http_request(other, "PUT", "/blog/inbox:bob:5?ttl=1s", {"x": 5})
        assert again.next()[0] == "inbox:bob:5" and again.next() == ("inbox:bob:5", None)
        # A long list begins with its end; a row has nothing to do with those whose keys begin like its own.
        for key, text in ("a", "x"), ("a1", "x" * 500000), ("a2", "x" * 500000):
            http_request(one, "PUT", f"/blog/{key}", {"x": text})
        def read_end():
            end = http_request(one, "GET", "/blog?prefix=a&last=2")[1]
            return [item["key"] for item in end["rows"]] == ["a2"] and end["more"]
        until("of the end what is newest", read_end)  # another replica may have written it
        for path, last, wanted in (("/blog?prefix=inbox:bob:&last=1", None, ["inbox:bob:4", "live"]),
                                   ("/blog/a", None, ["a", "live"]),
                                   ("/blog?prefix=a&last=1", again.id, ["reset", "a2", "live"])):
            stream = Stream(one, path, last)
            seen = [(stream.next(), stream.id) for _ in wanted]
            assert [event if isinstance(event, str) else event[0] for event, _ in seen] == wanted, (path, wanted)
            assert not any(last for event, last in seen if event == "reset"), "who loses the stream now would miss the rows"
            stream.answer.close()
        # More than an answer has room for, or what a replica has lost: the client is told before the stream ends.
        http_request(one, "POST", "/blog", [{"put": f"large:{i}", "row": {"x": "x" * 480000}} for i in range(2)])
        assert b"\nevent: reset\n" in again.answer.read()
        # The same where the last row that was looked at makes the answer larger than a message may be.
        for i in range(3):
            version = http_request(one, "PUT", f"/blog/photo:{i}?acks=2", {"x": "x" * 400000})[1]["version"]
        photos = Stream(one, "/blog/a")
        assert [photos.next(), photos.next()] == [("a", {"x": "x"}), "live"]
        http_request(one, "POST", "/blog", [{"patch": f"photo:{i}", "row": {"seen": True}} for i in range(3)])
        until("changes are refused as too many", lambda: http_request(one, "GET", f"/blog?since={version}")[0] == 410)
        assert photos.next() == "reset"
        photos.answer.close()
        # While the rows of a first stream are sought, others are written, and another stream begins.
        fields = {f"f{i}": i for i in range(30)}
        for start in range(0, 10000, 1000):
            http_request(other, "POST", "/blog", [{"put": f"many:{i}", "row": fields | {"x": i}} for i in range(start, start + 1000)])
        for stream in again, row_of_bob:
            stream.answer.close()
        until("they have ended", lambda: nodes[1].facts()["http.connections"] == "0")
        with ThreadPoolExecutor() as pool:
            slow = pool.submit(Stream, other, "/blog?prefix=many:&by=x&last=1")
            x = 30000
            start = time.monotonic()
            while time.monotonic() < start + 0.3 and not slow.done():
                x += 1
                http_request(other, "PUT", "/blog/many:new", {"x": x})
            second = Stream(other, "/blog/many:new")
            assert second.next() == ("many:new", {"x": x})
            first = slow.result()
            http_request(other, "PUT", "/blog/many:newer", {})
            seen = []
            while ("many:newer", {}) not in seen:
                seen.append(first.next())
            assert ("many:new", {"x": x}) in seen, (seen, x)


@pytest.mark.namespaces("net")
def test_status_reports_a_replica_with_a_full_disk():
    """The status names a replica whose disk is full, and others go on, also for its clients."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        small = cluster.dir / "small"
        small.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=80m", "none", str(small)], check=True)
        stack.callback(subprocess.run, ["umount", "-l", str(small)], check=True)
        ports = free_ports(3)
        nodes = three(cluster, http=ports, data={0: small / "data"})

        def take(changes):
            return subprocess.run([HIVEMIND, "store", "import", "blog", "--socket", nodes[0].socket], capture_output=True,
                                  text=True, input="".join(json.dumps(change) + "\n" for change in changes)).stderr
        run(nodes[0], "create", "blog")
        until("it is there", lambda: "of 3" in nodes[0].cli("store set", "blog", "a", "x=1").stdout)
        take([{"put": f"large{i}", "row": {"t": "x" * 400000}} for i in range(30)])
        with open(small / "filler", "wb") as file:
            file.write(bytes(os.statvfs(small).f_bavail * os.statvfs(small).f_frsize - (11 << 20)))
        until("it refuses writes", lambda: "disk of this replica is full"
              in nodes[0].cli("store set", "blog", "a", "x=2").stderr)
        until("status says so", lambda: "no space left on disk" in run(nodes[0], "status", "blog"))
        assert "the disk is full" in nodes[0].cli("status").stdout, nodes[0].cli("status")
        assert not take([{"delete": f"large{i}"} for i in range(30)])
        assert "saved on" in run(nodes[0], "set", "blog", "a", "x=2")
        until("there is room again", lambda: "the disk is full" not in nodes[0].cli("status").stdout)
        unknown = ([{"delete": f"{i}-{j}-" + "k" * 1000} for j in range(1000)] for i in range(99))
        until("deletions leave room for the log", lambda: "delete fewer rows" in take(next(unknown)))
        assert os.statvfs(small).f_bavail * os.statvfs(small).f_frsize > 2 << 20
        with contextlib.suppress(OSError), open(small / "rest", "wb", 0) as file:
            while file.write(bytes(4096)):
                pass
        assert http_request(ports[1], "PUT", "/blog/b?acks=3", {"x": 2})[1]["acks"] == 2
        assert row(nodes[0], "b"), "a replica that cannot save a row asks another one for it"
        os.truncate(small / "data" / "reserve.new", 10 << 20)  # as when the log needs a further segment
        assert nodes[1].cli("emit", "any").returncode == 0
        until("status names the log's reserve", lambda: "has used 6 of its 16 MiB" in nodes[0].cli("status").stdout)


@pytest.mark.namespaces("net")
def test_both_sides_of_a_partition_write_and_converge():
    """Two sides of a partition write; one exchange after it has healed all have the same."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        net = namespaces.Net(3)
        stack.callback(net.close)
        a, b, c = three(cluster, net)
        run(a, "create", "blog")
        until("it is there", lambda: "of 3" in a.cli("store set", "blog", "user:ann", "name=Ann", "mail=a@x").stdout)
        until("all have it", lambda: all(row(node, "user:ann") for node in (a, b, c)))
        around_c = [(0, 2), (1, 2), (2, 0), (2, 1)]
        net.cut(around_c)
        until("one replica saves alone", lambda: "saved on 1 of 3" in c.cli("store set", "blog", "user:ann", "mail=c@x").stdout)
        run(a, "set", "blog", "user:ann", "name=Anna")
        run(a, "set", "blog", "left", "x:=1")
        run(c, "set", "blog", "right", "x:=1")
        lines = "".join(json.dumps({"put": f"c{i}", "row": {"i": i}}) + "\n" for i in range(3000))
        done = subprocess.run([*c.inside, HIVEMIND, "store", "import", "blog", "--socket", c.socket], input=lines,
                              capture_output=True, text=True, env=ENVIRONMENT, check=False)
        assert done.stdout == "3000 rows imported\n", done
        net.heal()
        healed = time.monotonic()
        until("all are equal", lambda: exported(a) == exported(b) == exported(c))
        print(f"equal after {time.monotonic() - healed:.1f} s")
        assert row(b, "user:ann") == {"mail": "c@x", "name": "Anna"}
        assert row(a, "right") and row(c, "left") and row(b, "c2999") == {"i": 2999}
        net.cut(around_c)
        until("one replica saves alone", lambda: "saved on 1 of 3" in c.cli("store set", "blog", "alone", "x=1").stdout)
        # `remove` lowers the replica count only if the node is a member, so it must not race with the failure detector.
        until("s3 has failed", lambda: a.members() == ["s1", "s2"])
        run(a, "remove", "blog", "s3")
        assert a.json("store status", "blog")[0]["replica_count"] == 3
        later = time.time() * 1000 + 2000
        until("the others agree on what all have", lambda: all(
            replica["last_contact_ms"] > later for replica in a.json("store status", "blog")[0]["replicas"]))
        run(a, "remove", "blog", "s2")  # so that s3 returns as an extra replica
        assert a.json("store status", "blog")[0]["replica_count"] == 1
        net.heal()
        until("what it had alone is kept", lambda: any(
            '{"patch":"alone"' in file.read_text() for file in c.data.glob("store/*.aside")))
        until("its status names that file", lambda: re.search(r"\.aside && d=blog && .* && hivemind store import \$d <", c.cli("status").stdout))
        until("it is one too many", lambda: not list(c.data.glob("store/blog-*.db")))
        run(a, "create", "few", "--replicas", "2")
        nodes = {node.name: (i, node) for i, node in enumerate((a, b, c))}
        (first, keeps), (_, other) = (nodes.pop(replica["node"]) for replica in a.json("store status", "few")[0]["replicas"])
        (third, passes_on), = nodes.values()
        until("both have a row", lambda: "on 2 of 2" in passes_on.cli("store set", "few", "k", "v:=1").stdout)
        net.cut([(first, third), (third, first)])
        run(passes_on, "set", "few", "k", "v:=2")  # another replica is asked when the first one does not answer
        run(other, "set", "few", "k", "v:=3")
        net.heal()
        until("the first one is asked again", lambda: run(passes_on, "set", "few", "later", "v:=4") and row(keeps, "later", "few"))
        assert row(other, "k", "few") == {"v": 3}, "a question that the network has held back makes no old write again"


def test_a_new_replica_writes_when_its_peers_become_unresponsive():
    """A replica forwards writes during its first seconds. If no peer responds, the write must return to that replica."""
    with Cluster() as cluster:
        a, b, c = three(cluster)
        run(a, "create", "blog")
        for node in b, c:
            node.signal(signal.SIGSTOP)
        try:
            assert "saved on 1 of 3" in run(a, "set", "blog", "k", "x:=1", "--timeout", "15s")
            run(a, "set", "blog", "k", "x:=2", "--timeout", "15s")
        finally:
            for node in b, c:
                node.signal(signal.SIGCONT)
        until("all replicas have the later write", lambda: all(own_rows(node).get("k") == {"x": 2} for node in (a, b, c)))


def test_the_first_replica_restarts_with_its_rows_without_a_quorum():
    """Its log has the time when it was the only one. And what it has is there without a quorum."""
    with Cluster() as cluster:
        ports = free_ports(3)
        a, b, c = [cluster.add(f"s{i + 1}", port, "control, host, store",
                               f"join: ['127.0.0.1:{ports[0]}']\n" if i else "control: {bootstrap: true}\n") for i, port in enumerate(ports)]
        until("the first one is ready", a.start().is_healthy)
        run(a, "create", "blog")
        run(a, "set", "blog", "first", "x:=1")
        for node in b, c:
            node.start()
            until(f"{node.name} has a copy", lambda node=node: a.cli("store add", "blog", node.name).returncode == 0)
        until("all have it", lambda: "of 3" in a.cli("store set", "blog", "second", "x:=1").stdout and all(row(node, "second") for node in (b, c)))
        until("there are three voters", lambda: [one["voter"] for one in b.json("control status")["nodes"]] == [True] * 3)
        a.kill()
        until("the others go on", lambda: b.cli("store set", "blog", "late", "x:=1").returncode == 0)
        until("it is back", a.start().is_healthy)
        run(a, "set", "blog", "after", "x:=1")
        until("all have what came after", lambda: all(row(node, "after") for node in (b, c)))
        until("what was saved meanwhile is on all", lambda: all(row(node, "late") for node in (a, b, c)))
        assert not [file for node in (a, b, c) for file in node.data.glob("store/*.aside")]
        later = time.time() * 1000 + 1500  # a control node writes its commit index a second after it has changed
        until("it knows from its disk what is committed", lambda: all(
            replica["last_contact_ms"] > later for replica in a.json("store status", "blog")[0]["replicas"]))
        for node in (a, b, c):
            node.kill()
        a.start()
        until("it answers alone", lambda: row(a, "late"))
        assert "saved on 1 of 3" in run(a, "set", "blog", "alone", "x:=1")


@pytest.mark.namespaces("net")
def test_a_slow_link_replicates_large_rows_without_a_false_failure():
    """A replica gets large rows over a line that takes seconds for each, and the cluster never takes its machine for dead."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        net = namespaces.Net(3)
        stack.callback(net.close)
        a, b, c = three(cluster, net)
        run(a, "create", "blog")
        until("all have it", lambda: "of 3" in a.cli("store set", "blog", "first", "x=1").stdout and own_keys(c))
        later = time.time() * 1000
        until("a follows all, and makes writes itself", lambda: all(
            replica["last_contact_ms"] > later for replica in a.json("store status", "blog")[0]["replicas"]))
        net.namespaces[2].slow()
        photo = cluster.dir / "photo"
        photo.write_bytes(os.urandom(350000))
        before = net.namespaces[2].received()
        for i in range(2):
            run(a, "set", "blog", f"photo:{i}", f"jpg=@{photo}")
        until("the slow site has them", lambda: len(own_keys(c)) == 3)
        received = net.namespaces[2].received() - before
        assert received < 3 * photo.stat().st_size * 4 / 3, f"{received} bytes came, so a photo came twice"
        assert not a.logged("reported gone") and not b.logged("reported gone")


def own_keys(node):
    """Of the rows in the file of this node, which may answer with those of another one."""
    with contextlib.suppress(ValueError, sqlite3.OperationalError):
        file, = (node.data / "store").glob("blog-*.db")
        with contextlib.closing(sqlite3.connect(f"file:{file}?mode=ro", uri=True)) as rows:
            return rows.execute("SELECT key FROM kept WHERE ends > 0 ORDER BY key").fetchall()
    return []


def append(node, text):
    done = subprocess.run([HIVEMIND, "store", "import", "blog", "--socket", node.socket], capture_output=True, text=True,
                          input=json.dumps({"append": "timeline:", "row": {"text": text}}), env=ENVIRONMENT, check=False)
    return done.returncode == 0


@pytest.mark.large
def test_a_replica_recovers_from_an_old_or_lost_disk():
    """A replica is killed, and starts with an older disk, then with none: it gets all from the others."""
    with Cluster() as cluster:
        clock = cluster.dir / "clock"
        clock.write_text("0")
        a, b, c = three(cluster, env={"LD_PRELOAD": str(CLOCK_LIBRARY), "HIVEMIND_CLOCK": str(clock),
                                      "ASAN_OPTIONS": "verify_asan_link_order=0"})
        run(a, "create", "blog")
        until("it is there", lambda: "of 3" in a.cli("store set", "blog", "first", "x:=1").stdout)
        until("all have it", lambda: all(row(node, "first") for node in (a, b, c)))
        c.kill()
        older = cluster.dir / "older"
        shutil.copytree(c.data, older)
        clock.write_text("86400")  # the clocks of the other two are a day ahead meanwhile
        run(a, "delete", "blog", "first")
        run(b, "set", "blog", "second", "x:=2")
        assert append(a, "question")
        until("the other one has the question", lambda: "question" in run(b, "list", "blog", "timeline:"))
        clock.write_text("0")  # now they are slow, and who answers here still stands behind
        assert append(b, "answer")
        message = run(b, "list", "blog", "timeline:")
        assert 0 < message.find("question") < message.find("answer"), message
        c.start()
        until("it has caught up", lambda: row(c, "second") and not row(c, "first"))
        run(c, "set", "blog", "third", "x:=3")
        until("all have it", lambda: row(a, "third") and row(b, "third"))
        c.kill()
        shutil.rmtree(c.data / "store")
        shutil.copytree(older / "store", c.data / "store")
        c.start()
        until("it is as the others", lambda: exported(a) == exported(b) == exported(c) != [])
        c.kill()
        file, = (c.data / "store").glob("blog-*.db")
        file.with_name(f"{file.name}-wal").unlink(missing_ok=True)
        file.write_bytes(file.read_bytes()[:100] + b"no database" * 1000)
        c.start()
        # Until the node has opened its file, another replica answers for the node.
        until("the damaged file is set aside", lambda: list((c.data / "store").glob("*.damaged")))
        until("the damaged file is copied anew", lambda: exported(a) == exported(c) != [])
        lines = "".join(json.dumps({"put": f"large:{i}", "row": {"x": "x" * 400000}}) + "\n" for i in range(20))
        subprocess.run([HIVEMIND, "store", "import", "blog", "--socket", c.socket], input=lines, text=True, env=ENVIRONMENT, check=True)
        until("its file has them", lambda: len(own_keys(c)) >= 20 and file.stat().st_size > 5e6)
        with open(file, "r+b") as damaged:
            damaged.seek(4096)
            damaged.write(b"no database" * 300000)
        until("that is seen while it runs", lambda: c.cli("store set", "blog", f"large:{time.time_ns() % 20}", "x=1")
              and file.with_name(f"{file.name}.damaged").stat().st_size > 5e6)
        until("its own reads have all rows", lambda: len(own_keys(c)) == len(own_keys(a)) and exported(a) == exported(c) != [])
        run(a, "remove", "blog", "s3")
        until("others answer for it", lambda: "store.blog" not in c.facts() and exported(a) == exported(c) != [])
        run(c, "add", "blog", "s3")
        until("it has a replica again", lambda: "s3" in run(c, "status", "blog") and exported(a) == exported(c) != [])
        c.kill()
        shutil.rmtree(c.data / "store")
        c.start()
        until("it is as the others again", lambda: exported(a) == exported(b) == exported(c) != [])
        until("its own file has the rows", lambda: own_keys(c) == own_keys(a) != [])
        run(a, "drop", "blog", "--yes")
        until("the files are gone", lambda: not list(cluster.dir.glob("*.data/store/*")))
        assert "dataset blog does not exist" in run(b, "get", "blog", "second", code=3)
        for name in ("d1", "d2", "d3", "d4"):  # whoever is slower hears what is there, not that his write was late
            with ThreadPoolExecutor(3) as pool:
                output = sorted(done.stderr for done in pool.map(lambda node, name=name: node.cli("store create", name), (a, b, c)))
            assert [f"dataset {name} already exists" in one for one in output] == [False, True, True], output
        run(a, "create", "lone", "--replicas", "1")
        wait_until_applied(a, b, c)
        has_it = next(node for node in (a, b, c) if f" {node.name} " in run(node, "status", "lone"))
        other = next(node for node in (a, b, c) if node is not has_it)
        assert "dataset lone" not in hivemind("doctor", "-c", other.file).stdout
        until("it is the last one", lambda: "dataset lone is on no other machine" in has_it.cli("leave").stderr)
        run(has_it, "set", "lone", "k", "v:=1")
        for is_dropped in False, True:
            has_it.kill()
            until("doctor names a dataset without any replica", lambda: "dataset lone is lost: all machines that had it are gone"
                  in hivemind("doctor", "-c", other.file).stdout)
            assert f"replicas are offline. Start node {has_it.name}" in run(other, "create", "lone", code=1), "it would be empty"
            if is_dropped:
                run(other, "drop", "lone", "--yes")
                run(other, "create", "lone", "--replicas", "1")
            has_it.start()
            until("the row is there", lambda: row(other, "k", "lone") or is_dropped)
        until("the machine names its file", lambda: "dataset lone: a leftover file" in hivemind("doctor", "-c", has_it.file).stdout)
        file, = (has_it.data / "store").glob("lone-*.db")
        fix = next(line.partition("; ")[2] for line in has_it.cli("status").stdout.splitlines() if str(file) in line)
        (cluster.dir / "hivemind").write_text(f"#!/bin/sh\nexec {HIVEMIND} \"$@\" --socket {has_it.socket}\n")
        (cluster.dir / "hivemind").chmod(0o755)
        (cluster.dir / "rm").symlink_to(shutil.which("rm"))
        done = subprocess.run(["/bin/sh", "-c", fix.replace("/root/", f"{cluster.dir}/")], env={**ENVIRONMENT, "PATH": str(cluster.dir)}, check=False)
        assert done.returncode and file.exists(), "without sqlite3 its rows are not deleted"
        if shutil.which("sqlite3"):
            run(other, "set", "lone", "k", "v:=2")
            subprocess.run(["/bin/sh", "-c", fix.replace("/root/", f"{cluster.dir}/")], check=True,
                           env={**ENVIRONMENT, "PATH": f"{cluster.dir}:{os.environ['PATH']}"})
            saved = [one.read_text() for one in cluster.dir.glob("before-*")]
            assert saved == ['{"put":"k","row":{"v":2}}\n'], ("the newer row is nowhere", saved)


def test_corruption_found_by_a_read_is_reported():
    with Cluster() as cluster:
        a = cluster.add("s1", free_ports(1)[0], "control, store", "control: {bootstrap: true}\n").start()
        until("it has a dataset", lambda: a.cli("store create", "blog").returncode == 0)
        lines = "".join(json.dumps({"put": f"k{i}", "row": {"x": f"text {i}." * 20}}) + "\n" for i in range(500))
        subprocess.run([HIVEMIND, "store", "import", "blog", "--socket", a.socket], input=lines, text=True, env=ENVIRONMENT, check=True)
        a.kill()
        file, = (a.data / "store").glob("blog-*.db")
        with contextlib.closing(sqlite3.connect(file)) as database:
            database.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        with open(file, "r+b") as damaged:
            damaged.seek(file.read_bytes().index(b"text 250.") // 4096 * 4096)
            damaged.write(bytes(4096))
        a.start()
        until("other rows are read", lambda: row(a, "k1"))
        with subprocess.Popen([HIVEMIND, "store", "get", "blog", "k250", "--socket", a.socket], env=ENVIRONMENT) as reader:
            until("it tells", lambda: "file is corrupt" in a.facts().get("failing dataset blog", ""))
            reader.kill()
        until("the file is put aside", file.with_name(f"{file.name}.damaged").exists)
        dropped = a.cli("store drop", "blog", "--yes")
        assert dropped.returncode == 0, dropped.stderr


def test_corruption_is_repaired_when_the_other_replica_returns():
    with Cluster() as cluster:
        ports = free_ports(2)
        a = cluster.add("s1", ports[0], "control, store", "control: {bootstrap: true}\n").start()
        b = cluster.add("s2", ports[1], "store", f"join: [127.0.0.1:{ports[0]}]\n").start()
        until("both are there", lambda: a.cli("members").stdout.count("alive") == 2)
        until("they have a dataset", lambda: a.cli("store create", "blog").returncode == 0)
        until("both have the row", lambda: "2 of 2" in a.cli("store set", "blog", "k", "x:=1").stdout)
        b.kill()
        a.kill()
        file, = (a.data / "store").glob("blog-*.db")
        file.with_name(f"{file.name}-wal").unlink(missing_ok=True)
        file.write_bytes(b"no database" * 1000)
        a.start()
        until("the file is put aside", file.with_name(f"{file.name}.damaged").exists)
        until("it waits", lambda: a.facts().get("store.blog") == "not ready")
        with contextlib.closing(sqlite3.connect(f"file:{file}?mode=ro", uri=True)) as database:
            until("the new file is written", lambda: database.execute("SELECT 1 FROM replica").fetchall())
        a.kill()
        a.start()
        until("it has the dataset", lambda: "store.blog" in a.facts())
        assert "no replica" in a.cli("store get", "blog", "k").stderr
        assert a.facts()["store.blog"] == "not ready", "the new file is empty, and must not answer"
        assert "waiting for a copy" in a.facts().get("failing dataset blog", "")
        b.start()
        until("it has copied the other one", lambda: own_keys(a) == own_keys(b) != [])
        until("it names the file", lambda: "may be lost" in a.facts().get("failing dataset blog", ""))
        file.with_name(f"{file.name}.damaged").unlink()
        assert "failing dataset blog" not in a.facts()


def test_file_names_are_quoted_in_suggested_commands():
    with Cluster() as cluster:
        data = cluster.dir / "a; b"
        node = cluster.add("s1", free_ports(1)[0], "control, store", "control: {bootstrap: true}\n", data=data).start()
        until("a dataset is made", lambda: node.cli("store create", "blog").returncode == 0)
        run(node, "set", "blog", "k", "v:=1")
        (data / "store" / "$(reboot)-1.aside").touch()
        output = node.facts()["failing dataset $(reboot)"]
        assert f"; f='{data}/store/$(reboot)-1.aside' && " in output and " && d='$(reboot)' && " in output, output
        assert output.count("$(reboot)") == 2, "every other use goes through the variables"


def test_one_machine_replaces_a_missing_replica():
    """After ten minutes without a replica one other machine gets a copy, and no further one."""
    with Cluster() as cluster:
        clock = cluster.dir / "clock"
        clock.write_text("0")
        env = {"LD_PRELOAD": str(CLOCK_LIBRARY), "HIVEMIND_CLOCK": str(clock), "ASAN_OPTIONS": "verify_asan_link_order=0"}
        nodes = three(cluster, env=env)
        for name in ("s4", "s5", "s6"):
            nodes.append(cluster.add(name, free_ports(1)[0], "host, store", f"join: [127.0.0.1:{nodes[0].port}]\n").start(env))
            until("it is healthy", nodes[-1].is_healthy)
        run(nodes[0], "create", "blog")
        wait_until_applied(*nodes)
        for node in nodes[0], *nodes[3:]:
            node.cli("store add", "blog", node.name)

        def replicas(since_ms=0):
            report = nodes[0].json("store status", "blog")[0]["replicas"]
            return [replica["node"] for replica in report if replica.get("last_contact_ms", since_ms) >= since_ms]
        for node in nodes[1:3]:
            until("others have all", lambda node=node: node.name not in replicas() or nodes[0].cli("store remove", "blog", node.name).returncode == 0)
        had = replicas()
        nodes[5].kill()
        for seconds in range(350, 1500, 350):
            clock.write_text(str(seconds))
            count = len(had) - (seconds < 600)
            until("the running replicas are in contact", lambda later=(time.time() + seconds + 3) * 1000, count=count: len(replicas(later)) == count)
        assert len(replicas()) == len(had) + 1, (had, replicas())


def test_a_replica_with_a_fast_clock_keeps_its_rejected_writes():
    """What a replica writes that the others refuse is on no other one, and the replica cannot be removed."""
    with Cluster() as cluster:
        a, _, c = three(cluster)
        run(a, "create", "blog")
        until("it is there", lambda: "of 3" in a.cli("store set", "blog", "first", "x:=1").stdout)
        assert c.stop() == 0
        clock = cluster.dir / "clock"
        clock.write_text("3600")
        c.start({"LD_PRELOAD": str(CLOCK_LIBRARY), "HIVEMIND_CLOCK": str(clock), "ASAN_OPTIONS": "verify_asan_link_order=0"})
        until("it is refused", lambda: "the other replicas reject" in c.cli("status").stdout)
        until("it writes alone", lambda: "on 1 of 3" in c.cli("store set", "blog", "alone", "x:=1").stdout)
        until("that lasts", lambda: any(one["delay_ms"] > 12000 for one in a.json("store status", "blog")[0]["replicas"]))
        assert "not replicated yet" in run(a, "remove", "blog", "s3", code=1)
