"""Clients of the HTTP API: requests, event streams and raw connections."""

import http.client
import json
import resource
import socket

WAIT_S = 20


class Api:
    """The API of a node at 127.0.0.1. A token is sent with each request."""

    def __init__(self, port, token=None):
        self.port, self.token = port, token

    def send(self, method, path, body=None, headers=None):
        """(status, headers, what it said: JSON as a value, else text)."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=20)
        authorization = {"Authorization": f"Bearer {self.token}"} if self.token else {}
        text = json.dumps(body) if isinstance(body, dict | list) else body
        connection.request(method, path, text, {**authorization, **(headers or {})})
        answer = connection.getresponse()
        output = answer.read()
        connection.close()
        is_json = "json" in (answer.getheader("Content-Type") or "")
        return answer.status, answer.headers, json.loads(output) if is_json and output else output.decode()

    def get(self, path, **headers):
        status, _, output = self.send("GET", path, headers=headers)
        assert status == 200, (path, status, output)
        return output

    def refusal(self, method, path, body=None, **headers):
        """(status, the sentence)."""
        status, _, report = self.send(method, path, body, headers)
        assert status >= 400, (path, status, report)
        return status, report["error"]


class Stream:
    """An event stream of a node at 127.0.0.1."""

    def __init__(self, port, path="/events", **headers):
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=WAIT_S)
        self.connection.request("GET", path, headers={"Accept": "text/event-stream", **headers})
        self.answer = self.connection.getresponse()
        assert self.answer.status == 200, self.answer.read()
        assert self.answer.getheader("Content-Type") == "text/event-stream"
        assert self.answer.getheader("X-Accel-Buffering") == "no"
        self.id = None

    def read(self):
        """The next event: its fields, with `data` as a value; None: the stream has ended."""
        event = {}
        while line := self.answer.readline():
            field, _, text = line.decode().rstrip("\n").partition(": ")
            if field == "" and "data" in event:
                self.id = event["id"]
                return {**event, "data": json.loads(event["data"])}
            if field:
                event[field] = text
        return None

    def until(self, name):
        """The events up to the one that `hivemind emit NAME` made, as (kind, name)."""
        seen = []
        while not seen or seen[-1] != ("user_event", name):
            event = self.read()["data"]
            seen.append((event["kind"], event.get("name")))
        return seen

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.connection.close()


def connect(port, data=b"", source="127.0.0.1"):
    """Opens a TCP connection, sends `data`, and returns the socket."""
    client = socket.create_connection(("127.0.0.1", port), timeout=20, source_address=(source, 0))
    client.sendall(data)
    return client


def allow_descriptors():
    """Raises this process's limit of open files to the hard limit."""
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
