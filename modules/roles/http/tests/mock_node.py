"""A mock node with role http, for tests of the web UI. It returns the responses that a test configures."""

import http.server
import json
import queue
import re
import sys
import threading
import time
from urllib.parse import unquote

from paths import ROOT

sys.path.append(str(ROOT / "modules/roles/http"))
from assemble_page import read_page  # noqa: E402

PAGE = read_page(ROOT / "modules/roles/http/page/index.html")
START = 1_790_000_000


def documented_headers():
    """Those that the comment at the top of the page asks for."""
    comment = PAGE.decode().split("-->")[0]
    return re.findall(r"^    ([A-Z][\w-]+): (.+)$", comment, re.M)


def stamp(ms):
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(ms / 1000)) + f".{ms % 1000:03d}Z"


def encode_services(services, omits_healthy):
    """Returns the key `services` of GET /ui/services. A summary has only the first healthy instance of each service."""
    numbers = {}

    def encode(value):
        if isinstance(value, int):
            return value
        if value in numbers:
            return numbers[value]
        numbers[value] = len(numbers)
        return value

    rows = []
    for name, instances in services.items():
        healthy = [i for i, values in enumerate(instances) if values[2].split()[1] == "ok"]
        omitted = set(healthy[1:] if omits_healthy else [])
        rows.append([name, *(encode(value) for i, values in enumerate(instances) if i not in omitted for value in values), len(omitted), "ok"])
    return rows


class Mock(http.server.ThreadingHTTPServer):
    daemon_threads = True

    def __init__(self, streams=True, token=None):
        super().__init__(("127.0.0.1", 0), Answer)
        self.url = f"http://127.0.0.1:{self.server_port}/"
        self.streams, self.token, self.silent = streams, token, False
        self.readers = []
        self.instances_by_host = {}  # the entries of `services`
        self.announced = {}  # host: the states in its last event
        self.events, self.members, self.services = [], [], []
        self.zones = [{"zone": "corp.internal", "index": 9,
                       "configured_by": [{"node": "dns-1", "failed": False}, {"node": "dns-2", "failed": False}]}]
        self.verdict = ("OK", "healthy")
        self.versions = [None]  # see list_services
        self.sites = []  # the rows of GET /ui/sites
        self.headline = None  # (severity, text); by default, the first problem
        self.missing = []
        self.holders = {}  # DNS name: its holder, if that is no service
        self.stalled = {}  # path: a threading.Event for which the response waits
        self.splits = {}  # service: shares
        self.plugin_lists = {}  # path: response. A missing path returns 404, as without the plugin.
        self.problems = []
        self.traffic = {"services": [], "omitted": 0, "complete": True, "overflow": False,
                        "nginx": [{"node": f"edge-{i}", "state": "ok", "window_ms": 60000} for i in (1, 2)]}
        self.checks = []  # what the failing ones found
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for release in self.stalled.values():
            release.set()
        self.shutdown()
        self.server_close()

    def handle_error(self, request, client_address):
        """A browser that goes is no error."""

    # What happens in the cluster.

    def happen(self, kind, host, summary, ago_s=0.0, **more):
        event = {"index": len(self.events) + 1, "epoch": 1, "time": stamp(int((time.time() - ago_s) * 1000)),
                 "origin": "0" * 32, "host": host, "kind": kind, "summary": summary, "text": "", **more}
        self.events.append(event)
        for reader in self.readers:
            reader.put(event)
        return event

    def join(self, name, addr, role, state="alive", ago_s=3600.0):
        event = self.happen("member_joined", name, f"{name} at {addr}:9610, {role}", ago_s,
                            details={"addr": f"{addr}:9610", "roles": role.split("+")})
        self.members.append({"name": name, "id": f"{event['index']:032x}", "addr": f"{addr}:9610",
                             "roles": role.split("+"), "state": state, "boot": int(time.time() - ago_s),
                             "joined": event["index"], "release": "2.0"})

    def serve(self, service, host, addr, reason="", served=True, health="passing", ago_s=3500.0):
        self.services.append({"service": service, "host": host, "addr": addr, "weight": 1, "health": health,
                              "served": served, "reason": reason})
        self.instances_by_host.setdefault(host, []).append(self.services[-1])
        self.emit_service_events(host, ago_s)

    def emit_service_events(self, host, ago_s):
        states = {}
        for one in self.instances_by_host[host]:
            state = {"passing": "healthy", "unknown": "waiting", "failing": "failing"}[one["health"]]
            is_draining = one["reason"] == "draining" and state != "failing"
            states[f"{one['service']}:{one['addr'].rsplit(':', 1)[1]}"] = "draining" if is_draining else state
        before, self.announced[host] = self.announced.get(host, {}), states
        changes = [{"to": state, "text": f"{instance} on {host}: {before.get(instance, 'new')} -> {state}"}
                   for instance, state in states.items() if before.get(instance) != state]
        self.happen("host_changed", host, f"{host} has the services {', '.join(states)}", ago_s, details={"services": states, "changes": changes})

    def change_record(self, host, scope, key, ago_s=0.0, **facts):
        """The summary deliberately differs from that of a real node, because the page must not parse it."""
        self.happen("record_changed", host, " ".join([scope, key, *facts.values()]), ago_s,
                    details={"records": [{"scope": scope, "key": key, **facts}]})

    def change(self, service, host, served, reason, health, ago_s):
        """An instance is as it was not before."""
        one = next(one for one in self.services if (one["service"], one["host"]) == (service, host))
        one.update(served=served, reason=reason, health=health)
        self.emit_service_events(host, ago_s)

    def miss(self, member, severity, ago_s):
        """Removes the instances of a former member, and lists the member as missing."""
        name = member["name"]
        self.missing.append({"name": name, "addr": member["addr"], "roles": member["roles"], "severity": severity, "stopped": severity == "info",
                             "services": [one["service"] for one in self.services if one["host"] == name], "time_ms": int((time.time() - ago_s) * 1000)})
        self.services = [one for one in self.services if one["host"] != name]
        self.instances_by_host.pop(name, None)

    def fail(self, name, ago_s=0.0):
        gone = next(m for m in self.members if m["name"] == name)
        self.members.remove(gone)
        self.miss(gone, "critical", ago_s)
        if not name.endswith("-nginx"):
            self.report("node_failed", "warning", name, f"node {name} is down", "Start or replace the node",
                        f"hivemind token create --like {name}")
        self.happen("member_failed", name, f"{name} at {gone['addr']}, {'+'.join(gone['roles'])}", ago_s,
                    details={"addr": gone["addr"], "roles": gone["roles"]})

    def shut_down(self, name, ago_s=0.0):
        """The member is removed after a graceful stop."""
        gone = next(m for m in self.members if m["name"] == name)
        self.members.remove(gone)
        self.miss(gone, "info", ago_s)
        self.report("node_stopped", "info", name, f"node {name} was shut down")
        self.happen("member_stopped", name, f"{name} at {gone['addr']}, {'+'.join(gone['roles'])}", ago_s,
                    details={"addr": gone["addr"], "roles": gone["roles"]})

    def report(self, kind, severity, subject, title, detail="", command=""):
        """Adds an entry to GET /problems. tests/system/node/test_problems.py tests which entries a real node returns."""
        self.problems.append({"kind": kind, "severity": severity, "subject": subject, "title": title, "detail": detail,
                              "command": command, "node": ""})

    def explain(self, domain, record_type):
        """GET /dns/why. test_page_with_cluster.py has the answers of a real DNS server."""
        label = domain.partition(".")[0]
        instances = [one for one in self.services if one["service"] == label]
        holder = self.holders.get(domain, "service" if instances else "none")
        returned = [one for one in instances if one["served"] and record_type == "A"]
        return {"name": domain, "zone": "corp.internal", "holder": holder, "records_of": None, "service": label if instances else None,
                "vhost_of": None, "code": "NXDOMAIN" if holder == "none" else "NOERROR",
                "records": [f"{domain}. 5 IN A {one['addr'].partition(':')[0]}" for one in returned],
                "instances": [{"host": one["host"], "addr": one["addr"], "returned": one in returned, "reason": one["reason"]} for one in instances]}

    def summarize(self):
        """GET /ui/summary. test_headline.c tests the headlines of a real node."""
        first = next(((one["severity"], one["title"]) for one in self.problems if one["severity"] != "info"), ("ok", "Healthy"))
        severity, headline = self.headline or first
        return {"severity": severity, "headline": headline, "problems": self.problems, "missing": self.missing,
                "paused": [one["subject"] for one in self.problems if one["kind"] == "service_paused"],
                "quorum": {"voters": 3, "reachable": 3, "tolerated_failures": 1, "leader": "control-2"},
                "services": {one["subject"].lower(): one["severity"] for one in self.problems if one["kind"].startswith("service_")}}

    def describe_instances(self, instances):
        """Returns the values of each instance in GET /ui/services, by service."""
        services = {}
        for one in instances:
            ip, port = one["addr"].rsplit(":", 1)
            severity = "info" if one["reason"] == "draining" else {"passing": "ok", "unknown": "info", "failing": "critical"}[one["health"]]
            codes = f"{one['weight']} {severity} {one['served']:d} {one['health'] != 'passing':d} {self.splits.get(one['service'], '')}"
            services.setdefault(one["service"], []).append([f"{ip} {one['host']}", int(port), f"{codes}\n{one['reason']}"])
        return services

    def list_services(self, since):
        """The summaries of GET /ui/services. A version is the position of a copy of all services in `versions`."""
        current = self.describe_instances(list(self.services))
        if current != self.versions[-1]:
            self.versions.append(current)
        earlier = self.versions[since]
        changed = [name for name in {*earlier, *current} if earlier.get(name) != current.get(name)] if since else None
        listed = {name: instances for name, instances in current.items() if changed is None or name in changed}
        return {"version": len(self.versions) - 1, "changed": changed, "services": encode_services(listed, omits_healthy=True)}

    def list_instances(self, key, name):
        """GET /ui/services for one service or host."""
        listed = self.describe_instances(one for one in list(self.services) if one[key].lower() == name.lower())
        return {"version": 0, "changed": [], "services": encode_services(listed, omits_healthy=False)}

    def search(self, word):
        instances = [{key: one[key].lower() for key in ("service", "host", "addr")} for one in list(self.services)]
        return {"services": list({one["service"] for one in instances if word in one["host"] or word in one["addr"]}),
                "hosts": list({one["host"] for one in instances if word in one["service"]})}

    def group_hosts(self):
        groups = {}
        for host, instances in list(self.instances_by_host.items()):
            groups.setdefault(" ".join(one["service"] for one in instances), []).append(host)
        return {"groups": groups}

    def answer(self, path, query):
        if path == "/ui/services":
            key = next((key for key in ("service", "host") if key in query), None)
            return self.list_instances(key, unquote(query[key])) if key else self.list_services(int(query.get("since", 0)))
        if path == "/ui/search":
            return [self.search(word) for word in unquote(query["words"]).split()]
        if path == "/ui/hosts":
            return self.group_hosts()
        if path.endswith("/checks"):
            return self.checks
        if path == "/members":
            return {"epoch": 1, "index": len(self.events), "members": self.members}
        if path == "/ui/summary":
            return self.summarize()
        if path == "/ui/sites":
            return {"sites": [one for one in self.sites if query.get("site", one["name"]) == one["name"]], "omitted": 0}
        if path == "/traffic":
            return self.traffic
        if path == "/zones":
            return self.zones
        if path == "/store":
            return [{"dataset": "blog", "replica_count": 3, "replicas": [{"node": f"a{i}", "state": "ready"} for i in range(3)]}]
        if path.startswith("/dns/why/"):
            return self.explain(path.removeprefix("/dns/why/"), query["type"])
        if path == "/status":
            return {"status": self.verdict[0], "summary": self.verdict[1],
                    "details": {"name": "control-1", "release": "1.2.0", "epoch": "1",
                              "index": str(len(self.events)), "members": str(len(self.members))}}
        if path == "/events":
            first = max(1, int(query.get("from", 0)))
            page = self.events[first - 1:first - 1 + int(query["max"])]
            return {"events": page, "next": first + len(page)}
        return self.plugin_lists.get(path)


class Answer(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def send(self, code, kind, body, headers=()):
        self.send_response(code)
        if kind:
            self.send_header("Content-Type", kind)
        for header in headers:
            self.send_header(*header)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        path, _, text = self.path.partition("?")
        query = dict(part.partition("=")[::2] for part in text.split("&") if part)
        node = self.server
        if path in node.stalled:
            node.stalled[path].wait()
        if node.silent:
            self.close_connection = True
        elif path == "/":
            self.send(200, "", PAGE, documented_headers())
        elif node.token and self.headers.get("Authorization") != f"Bearer {node.token}":
            self.send(401, "application/json", b'{"error": "a token is needed"}')
        elif path == "/events" and node.streams and "event-stream" in self.headers.get("Accept", ""):
            self.stream(int(query.get("from", 1)))
        elif (found := node.answer(path, query)) is not None:
            self.send(200, "application/json", json.dumps(found).encode())
        else:
            self.send(404, "application/json", b'{"error": "there is no such path"}')

    def stream(self, first):
        reader = queue.Queue()
        self.server.readers.append(reader)
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream")
        self.end_headers()
        self.close_connection = True
        for event in self.server.events[first - 1:]:
            reader.put(event)
        try:
            while not self.server.silent:
                try:
                    event = reader.get(timeout=0.1)
                    text = f"id: {event['epoch']}-{event['index']}\ndata: {json.dumps(event)}\n\n"
                except queue.Empty:
                    text = ":\n\n"
                self.wfile.write(text.encode())
                self.wfile.flush()
        except OSError:
            pass
        finally:
            self.server.readers.remove(reader)
