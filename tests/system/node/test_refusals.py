"""Runs the rows of "Refused changes" in docs/explanation/availability.md through the commands and the HTTP API.

Each service has a live instance, which the change takes away, and a neighbor in one of the CONDITIONS. The conditions `suspect` and
`braked` do not last, and the autoscaler has no command, so tests/unit/service/test_availability.c covers them."""

import concurrent.futures
import contextlib
import http.server
import json
import socket
import threading

import pytest

import previous_release
from api_client import Api
from cluster import HIVEMIND, Cluster, free_ports, hivemind, until
from site_file import force, route, site

TOKEN = "0123456789abcdef" * 2
CONDITIONS = {"healthy", "failing", "closed", "waiting", "draining", "unlisted", "absent"}
NOT_WORKING = CONDITIONS - {"healthy"}
INTERFACES = ("command", "api")
# The services of each condition:
#   site     has a declared site, and a listed preview with its own name
#   route    is the target of a route
#   canary   is not declared, and has a healthy instance that the split does not list
#   spare    has only the neighbor
KINDS = ("site", "route", "canary", "spare")

# The changes of a row, as (kind of service, method of Service), and the conditions of the neighbor beside which they are refused.
INSTANCE_CHANGES = {("canary", "drain"): NOT_WORKING, ("canary", "withdraw"): NOT_WORKING, ("canary", "retag"): NOT_WORKING,
                    ("site", "drain"): {"unlisted"}, ("route", "withdraw"): {"unlisted"}}
REPLACEMENTS = {("site", "make_preview"): NOT_WORKING, ("site", "make_internal"): NOT_WORKING, ("route", "make_preview"): NOT_WORKING}
HARMLESS_REPLACEMENTS = {("site", "add_tag"): set()}
RULE_CHANGES = {("site", "split"): NOT_WORKING, ("spare", "take_site"): {"closed", "draining", "unlisted", "absent"}}


def port_of(instance):
    return int(instance["addr"].rpartition(":")[2])


class Backend(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(self.server.status)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


class Service:
    """Each change returns its command and its HTTP request."""

    def __init__(self, shops, kind, condition):
        self.shops, self.kind, self.condition = shops, kind, condition
        self.name, self.port = f"{kind}-{condition}", shops.ports["live"]
        self.site = f"{self.name}.test"

    def registration(self, port, tags, vhosts=()):
        has_check = port in (self.shops.ports["failing"], self.shops.ports["waiting"])
        checks = ["check=/"] if has_check else [] if port == self.shops.ports["closed"] else ["check=none"]
        return {"name": self.name, "port": port, "tags": [*tags, *checks], "vhosts": list(vhosts)}

    def declaration(self):
        if self.kind == "route":
            return site(self.site, "front", route("/api", self.name))
        return site(self.site, self.name if self.kind == "site" else "front")

    def deploy(self):
        shops, ports = self.shops, self.shops.ports
        shops.require("POST", "/services", self.registration(self.port, ["v1"]))
        if self.condition != "absent":
            tags = ["v3"] if self.condition == "unlisted" else ["v1", "v2"]
            shops.require("POST", "/services", self.registration(ports[self.condition], tags))
        if self.condition == "draining":
            shops.require("POST", f"/services/{self.name}/drain?port={ports['draining']}")
        if self.kind == "site":
            shops.require("POST", "/services", self.registration(ports["extra"], ["v1", "v2"], [f"beta.{self.site}"]))
        if self.kind == "canary":
            shops.require("POST", "/services", self.registration(ports["extra"], ["v3"]))
        self.restore_split()
        if self.kind == "spare":
            shops.require("DELETE", f"/services/{self.name}/{self.port}?force=true")

    def restore_split(self):
        self.shops.require("PUT", f"/splits/{self.name}", {"shares": {"v1": 100}}, self.shops.control_api)

    def is_intact(self):
        instances = self.shops.api.get(f"/services/{self.name}")
        return any(port_of(one) == self.port and one["condition"] == "healthy" and one["tags"] == ["v1", "check=none"] and not one["vhosts"]
                   for one in instances)

    def undo(self, change):
        shops = self.shops
        if change == "split":
            self.restore_split()
        elif change == "take_site":
            shops.require("POST", "/sites?force=true", {"sites": [self.declaration()]}, shops.control_api)
        else:
            wait = "5s" if shops.has_quorum else "1ms"
            if change == "drain":
                shops.api.send("POST", f"/services/{self.name}/undrain?port={self.port}&wait={wait}")
            else:
                shops.api.send("POST", f"/services?force=true&wait={wait}", self.registration(self.port, ["v1"]))
            until(f"{self.name} has its live instance again", self.is_intact)

    def replace(self, tags, vhosts=()):
        body = self.registration(self.port, tags, vhosts)
        options = [*(f"--tag={tag}" for tag in body["tags"]), *(f"--vhost={name}" for name in vhosts)]
        return ["announce", self.name, self.port, *options], ("POST", "/services", body)

    def drain(self):
        return ["drain", self.name, self.port], ("POST", f"/services/{self.name}/drain?port={self.port}")

    def withdraw(self):
        return ["withdraw", self.name, self.port], ("DELETE", f"/services/{self.name}/{self.port}")

    def retag(self):
        return self.replace(["v4"])

    def add_tag(self):
        return self.replace(["v1", "more"])

    def make_preview(self):
        return self.replace(["v1"], [f"preview.{self.site}"])

    def make_internal(self):
        return self.replace(["v1", "allow=private"], [self.site])

    def split(self):
        return ["split", self.name, "v2=100"], ("PUT", f"/splits/{self.name}", {"shares": {"v2": 100}})

    def take_site(self):
        body = {"sites": [site(self.site, self.name)]}
        file = self.shops.host.dir / f"{self.name}.json"
        file.write_text(json.dumps(body))
        return ["site apply", file], ("POST", "/sites", body)


class Shops:
    """A cluster with the services of each kind and condition. With `old_program`, the control node runs that program, and the host is
    another node."""

    def __init__(self, stack, old_program=None):
        self.cluster = stack.enter_context(Cluster(old_program))
        self.tokens = self.cluster.dir / "api.tokens"
        self.tokens.touch(0o600)
        self.tokens.write_text(f"{TOKEN} admin\n")
        self.has_quorum = True
        self.control, self.control_api = self.add_node("c1", "control, host, http", "control: {bootstrap: true}")
        self.join = f"join: [127.0.0.1:{self.control.port}]"
        self.host, self.api = self.add_node("h1", "host, http", self.join, HIVEMIND) if old_program else (self.control, self.control_api)
        roles = ["live", "extra", *CONDITIONS]
        self.ports = dict(zip(roles, free_ports(len(roles))))
        self.services = [Service(self, kind, condition) for kind in KINDS for condition in sorted(CONDITIONS)]
        self.deploy(stack)

    def add_node(self, name, roles, text, program=None):
        port, api = free_ports(2)
        listener = f"http: {{listen: '127.0.0.1:{api}', tokens: {self.tokens}}}\n" if "http" in roles else ""
        node = self.cluster.add(name, port, roles, f"{text}\n{listener}")
        node.program = program or node.program
        until(f"{name} is healthy", node.start().is_healthy)
        return node, Api(api, TOKEN)

    def require(self, method, path, body=None, api=None):
        status, _, report = (api or self.api).send(method, path, body)
        assert status in (200, 202), (method, path, report)

    def list_conditions(self, role):
        return {one["condition"] for one in self.api.get("/services") if port_of(one) == self.ports[role]}

    def deploy(self, stack):
        backend = stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", self.ports["failing"]), Backend))
        backend.status = 200
        threading.Thread(target=backend.serve_forever, args=(0.02,), daemon=True).start()
        stack.callback(backend.shutdown)
        self.require("POST", "/services", {"name": "front", "port": self.ports["live"], "tags": ["check=none"]})
        with socket.create_server(("127.0.0.1", self.ports["closed"])):
            for service in self.services:
                service.deploy()
            until("the checks pass", lambda: self.list_conditions("failing") == self.list_conditions("closed") == {"healthy"})
        backend.status = 500
        force(self.control, *(service.declaration() for service in self.services if service.kind != "canary"))
        for condition in "failing", "closed", "waiting", "draining":
            until(f"the neighbors are {condition}", lambda: self.list_conditions(condition) == {condition}, 60)

    def lose_quorum(self):
        others = [self.add_node(name, "control", self.join)[0] for name in ("c2", "c3")]
        until("three nodes vote", lambda: "with 3 voters" in self.control.poll("control", "status").stdout)
        for node in others:
            node.kill()
        until("the quorum is lost", lambda: "no quorum" in self.control.poll("control", "status", "--local").stdout)
        self.has_quorum = False

    def attempt(self, interface, command, request):
        """Returns whether the change has succeeded, and the error if the change needs force."""
        changes_rules = command[0] in ("split", "site apply")
        node, api = (self.control, self.control_api) if changes_rules else (self.host, self.api)
        if interface == "command":
            done = hivemind(*command[0].split(), *command[1:], "--socket", node.socket)
            return done.returncode == 0, done.stderr if done.returncode == 1 and "--force" in done.stderr else ""
        status, _, report = api.send(*request)
        return status < 400, report["error"] if status == 409 and "force" in json.dumps(report) else ""

    def is_refused(self, service, change, interface):
        has_succeeded, refusal = self.attempt(interface, *getattr(service, change)())
        if refusal:
            assert service.kind == "spare" or service.is_intact(), refusal
            if change == "make_preview":
                assert service.site + "/api" * (service.kind == "route") in refusal or service.condition == "unlisted", refusal
        else:
            # An internal instance of a public site is registered, but its claim waits.
            assert has_succeeded == self.has_quorum or change == "make_internal", (service.name, change, interface)
            service.undo(change)
        return bool(refusal)

    def check(self, rows, interface):
        def list_refusals(service):
            return {(change, service.name) for kind, change in rows if kind == service.kind and self.is_refused(service, change, interface)}

        # Without a quorum, each change waits for its timeout.
        with concurrent.futures.ThreadPoolExecutor(1 if self.has_quorum else len(self.services)) as pool:
            refused = set().union(*pool.map(list_refusals, self.services))
        assert refused == {(change, f"{kind}-{condition}") for (kind, change), conditions in rows.items() for condition in conditions}


@pytest.fixture(scope="module")
def shops():
    with contextlib.ExitStack() as stack:
        yield Shops(stack)


@pytest.mark.parametrize("interface", INTERFACES)
@pytest.mark.parametrize("rows", [INSTANCE_CHANGES, REPLACEMENTS | HARMLESS_REPLACEMENTS, RULE_CHANGES], ids=["instances", "replacements", "rules"])
def test_the_neighbor_decides_the_refusal(shops, rows, interface):
    shops.check(rows, interface)


@pytest.mark.parametrize("interface", INTERFACES)
def test_an_only_instance_stays_editable_and_can_be_forced_away(shops, interface):
    service = Service(shops, "route", f"only-{interface}")
    shops.require("POST", "/services", service.registration(service.port, ["v1"]))
    force(shops.control, service.declaration())
    body = {"name": service.name, "port": service.port, "tags": ["check=tcp"]}
    assert shops.attempt(interface, ["announce", service.name, service.port, "--check=tcp"], ("POST", "/services", body)) == (True, "")
    shops.require("POST", f"/services/{service.name}/drain")
    assert shops.attempt(interface, *service.add_tag()) == (True, "")

    command, (method, path, body) = service.make_preview()
    assert f"{service.site}/api" in shops.attempt(interface, command, (method, path, body))[1], "the route needs no working service"
    assert shops.attempt(interface, [*command, "--force"], (method, path, {**body, "force": True})) == (True, "")


@pytest.mark.parametrize("interface", INTERFACES)
def test_a_split_protects_an_undeclared_name_of_a_declared_service(shops, interface):
    """No instance lists the declared site, so listings do not show that an instance without --vhost serves only that site."""
    service = Service(shops, "site", f"hidden-{interface}")
    name = f"beta.{service.site}"
    shops.require("POST", "/services", service.registration(service.port, ["v1"], [name]))
    shops.require("POST", "/services", service.registration(shops.ports["unlisted"], ["v3"], [name]))
    service.restore_split()
    force(shops.control, service.declaration())
    assert f"no working instance would remain for {name}." in shops.attempt(interface, *service.replace(["v1"]))[1]


def test_without_a_quorum_only_the_last_instance_is_protected():
    with contextlib.ExitStack() as stack:
        shops = Shops(stack)
        shops.lose_quorum()
        for interface in INTERFACES:
            shops.check({("site", "make_preview"): {"absent"}}, interface)


@pytest.mark.full
def test_all_rows_without_a_quorum():
    with contextlib.ExitStack() as stack:
        shops = Shops(stack)
        shops.lose_quorum()
        rows = {row: set() for row in INSTANCE_CHANGES} | {row: {"absent"} for row in REPLACEMENTS}
        for interface in INTERFACES:
            shops.check(rows, interface)
        working = {service.kind: service for service in shops.services if service.condition == "healthy"}
        with concurrent.futures.ThreadPoolExecutor() as pool:
            changes = [getattr(working[kind], change)() for kind, change in RULE_CHANGES]
            results = [pool.submit(shops.attempt, interface, *change) for interface in INTERFACES for change in changes]
        assert {result.result() for result in results} == {(False, "")}


@pytest.mark.full
def test_a_control_node_of_the_previous_release_protects_only_the_last_instance():
    with contextlib.ExitStack() as stack:
        shops = Shops(stack, previous_release.build() / "bin" / "hivemind")
        # The host finds the loss beside an unlisted instance, except for the loss that depends on an allowlist.
        replacements = {row: {"absent", "unlisted"} for row in REPLACEMENTS} | {("site", "make_internal"): {"absent"}}
        for interface in INTERFACES:
            shops.check(INSTANCE_CHANGES | replacements | HARMLESS_REPLACEMENTS | RULE_CHANGES, interface)
