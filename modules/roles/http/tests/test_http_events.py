"""Event streams of the HTTP API: clients receive every event exactly once, even after reconnecting to another
node."""

import http.client
import os
import signal
import socket
import re
import time
from concurrent.futures import ThreadPoolExecutor

from api_client import WAIT_S, Api, Stream
from api_node import start_node, start_with_tokens
from cluster import Cluster, free_ports, until


def emit(node, *names):
    for name in names:
        done = node.cli("emit", name)
        assert done.returncode == 0, done


def test_a_stream_delivers_new_events_and_history_on_request():
    """What happens is told at once; what was before only to those who ask for it."""
    with Cluster() as cluster:
        node, port = start_node(cluster)
        emit(node, "before")
        with Stream(port) as new, Stream(port, "/events?from=0") as held:
            assert ("user_event", "before") in held.until("before")
            emit(node, "one", "two")
            for stream in (new, held):
                assert stream.until("two") == [("user_event", "one"), ("user_event", "two")]
            began = time.monotonic()
            emit(node, "three")
            event = new.read()
            assert time.monotonic() - began < 5, "it is told when it happens, not when a client asks"
            listed = Api(port).get(f"/events?from={event['data']['index']}")["events"]
            assert event["data"] == listed[0], (event, listed)


def test_paging_continues_across_a_restore():
    """Who goes on with `next` hears of what comes after a restore."""
    with Cluster() as cluster:
        node, port = start_node(cluster)
        emit(node, "before")
        newest = Api(port).get("/events")["next"]
        ahead = Api(port).get(f"/events?from={newest + 99}&wait=1s")
        assert ahead == {"events": [], "next": newest, "gap": True}, ahead
        assert Api(port).get(f"/events?from={newest + 500}")["next"] == newest
        for selected in "", "&service=web":  # the node that is asked may lack the last few
            late = Api(port).get(f"/events?from={newest + 50}{selected}")
            assert late == {"events": [], "next": newest + 50, "gap": False}, late
            assert Api(port).get(f"/events?from={newest + 50}&wait=1s{selected}") == ahead
        assert Api(port).get(f"/events?from={newest}&wait=100ms") == {"events": [], "next": newest, "gap": False}


def test_an_expiry_is_not_a_withdrawal():
    with Cluster() as cluster:
        node, port = start_node(cluster)
        assert node.cli("announce", "other", "8081").returncode == 0
        with Stream(port, "/events") as stream:
            def next_removal():
                while True:
                    event = stream.read()["data"]
                    assert "expiries" not in event["summary"], event
                    if re.search("(expired|withdrawn)$", event["summary"]):
                        return event["details"]["changes"][0]["to"]

            until("the stream has begun", lambda: node.facts()["http.streams"] == "1")
            assert node.cli("announce", "web", "8080", "--ttl", "1s").returncode == 0
            assert next_removal() == "expired"
            assert node.cli("announce", "web", "8080", "--ttl", "1h").returncode == 0
            assert node.cli("withdraw", "web").returncode == 0
            assert next_removal() == "withdrawn"
        assert "-> expired\n" in node.cli("events", "--service", "web").stdout


def test_events_are_filtered_by_service_and_host():
    with Cluster() as cluster:
        node, port = start_node(cluster)
        assert node.cli("announce", "web", "8080").returncode == 0
        with Stream(port, "/events?service=web") as web, Stream(port, "/events?service=api") as api, \
                Stream(port, "/events?host=nobody") as unmatched:
            until("all have begun", lambda: node.facts()["http.streams"] == "3")
            assert node.cli("withdraw", "web").returncode == 0
            assert node.cli("announce", "api", "8081").returncode == 0
            gone = web.read()["data"]
            assert gone["kind"] == "host_changed" and gone["summary"].endswith("healthy -> withdrawn"), gone
            assert "api" in api.read()["data"]["summary"]
            page = Api(port).get(f"/events?service=web&from={gone['index']}")["events"]
            assert page == [gone], ("who reads page by page is told, too, though the host has web no more", page)
            printed = node.cli("events", "--service", "web", "--from", str(gone["index"])).stdout
            assert printed.startswith(f"{gone['index']} "), printed
            assert node.cli("announce", "web", "8080").returncode == 0
            assert "web" in web.read()["data"]["summary"]
            unmatched.connection.sock.settimeout(0.1)
            try:
                assert not unmatched.read()
            except TimeoutError:
                pass


def test_filtered_events_do_not_extend_the_wait():
    """Events that a client does not want make it wait no longer than it said."""
    with Cluster() as cluster, ThreadPoolExecutor(1) as pool:
        node, port = start_node(cluster)
        newest = Api(port).get("/events")["next"]
        others = pool.submit(lambda: [emit(node, str(i)) or time.sleep(0.3) for i in range(20)])
        assert not Api(port).get(f"/events?service=nobody&from={newest}&wait=1s")["events"]
        assert not others.done()


def test_a_client_resumes_on_another_node_without_gaps():
    """A client whose node died gets every event from the next one, each once."""
    with Cluster() as cluster:
        first, port = start_node(cluster)
        ports = free_ports(2)
        other = cluster.add("b", ports[0], "host, http", f"join: ['127.0.0.1:{first.port}']\n"
                            f"http: {{listen: '127.0.0.1:{ports[1]}'}}\n").start()
        until("the other is a member", other.is_healthy)
        with Stream(ports[1]) as stream:
            emit(first, "one")
            stream.until("one")
            other.kill()
            last = stream.id
        emit(first, "two", "three")
        with Stream(port, **{"Last-Event-ID": last}) as stream:
            seen = stream.until("three")
            assert [name for kind, name in seen if kind == "user_event"] == ["two", "three"], seen

        def removed(query=""):
            return [event["index"] for event in Api(port).get("/events" + query)["events"] if event["kind"] == "host_removed"]
        until("its host is gone", removed)
        index, = removed()
        assert removed(f"?host=b&from={index}") == [index], "its name is in events before that"
        assert " b\n" in first.cli("events", "--from", str(index)).stdout.partition("host_removed")[2]


def test_a_client_that_is_too_far_behind_must_restart():
    """Who asks for what nobody holds, or for another history, is told to begin again."""
    with Cluster() as cluster:
        node, port = start_node(cluster)
        emit(node, "one")
        newest = Api(port).get("/events?from=0")["events"][-1]
        for last in ("1-999999", f"{newest['epoch'] + 1}-{newest['index']}"):
            with Stream(port, **{"Last-Event-ID": last}) as stream:
                event = stream.read()
                assert event["event"] == "reset" and event["data"] == {"next": newest["index"] + 1}, event
                emit(node, "more")
                newest = stream.read()["data"]
                assert newest["name"] == "more"


def test_clients_restart_their_stream_after_a_recovery():
    """What a recovery took back is another history: clients that saw it begin again, and miss nothing new."""
    with Cluster() as cluster:
        first, port = start_node(cluster)
        others = [cluster.add(name, free_ports(1)[0], "control", f"join: ['127.0.0.1:{first.port}']\n").start()
                  for name in ("b", "c")]
        until("all three vote", lambda: first.facts().get("control.voters") == "3")
        with Stream(port) as stream:
            emit(first, "one")
            stream.until("one")
            epoch, index = map(int, stream.id.split("-"))
            for other in others:
                other.kill()
            until("the quorum is lost", lambda: first.cli("emit", "lost", "--timeout", "1s").returncode != 0)
            assert first.cli("control recover", "--yes").returncode == 0
            until("it goes on alone", lambda: first.cli("emit", "two").returncode == 0)
            with Stream(port, **{"Last-Event-ID": f"{epoch}-{index + 500}"}) as ahead:
                assert ahead.read()["event"] == "reset"
                emit(first, "three")
                for client in (stream, ahead):
                    event = client.read()
                    while event["data"].get("name") != "three":
                        event = client.read()


def test_a_stream_ends_when_the_tokens_change():
    """A stream ends when its token may have been taken back."""
    with Cluster() as cluster:
        node, port, tokens = start_with_tokens(cluster)
        name = "reader-0123456789abcdef"
        with Stream(port, Authorization=f"Bearer {name}") as stream:
            emit(node, "one")
            stream.until("one")
            # By default nginx asks in HTTP/1.0. An older connection that is idle must not delay the end.
            idle = http.client.HTTPConnection("127.0.0.1", port, timeout=WAIT_S)
            idle.request("GET", "/livez")
            idle.getresponse().read()
            old = socket.create_connection(("127.0.0.1", port), WAIT_S)
            old.sendall(f"GET /events HTTP/1.0\r\nAccept: text/event-stream\r\nAuthorization: Bearer {name}\r\n\r\n".encode())
            assert b" 200 " in old.recv(4096)
            tokens.write_text(tokens.read_text().replace(name, "other-0123456789abcdef"))
            os.kill(node.process.pid, signal.SIGHUP)
            assert stream.read() is None
            while old.recv(4096):
                pass
            old.close()
            idle.close()
        assert Api(port, name).refusal("GET", "/events")[0] == 401
