"""The compatibility promise, with the programs of the previous release: a rolling upgrade under load, a rollback, and the
tokens and backups of that release (docs/how-to/rolling-upgrade.md)."""

import contextlib
import http.client
import json
import shutil
import socket
import threading

import pytest

import dnsquery
import previous_release
from cluster import BUILD, DEADLINE_S, hivemind, until
from secure import run_ok
from upgrade_cluster import API_TOKEN, SITE, ZONE, UpgradeCluster

pytestmark = [pytest.mark.plain, pytest.mark.slow, pytest.mark.needs("nginx_module")]

REQUEST_INTERVAL_S = 0.02


class Client(threading.Thread):
    """Calls `request` with the numbers 0, 1, 2 and so on. The first exception stops the client and fails the test."""

    def __init__(self, cluster, request):
        super().__init__(name=request.__name__, daemon=True)
        self.cluster, self.request = cluster, request
        self.completed = 0
        self.error = None
        self.stopping = threading.Event()

    def run(self):
        try:
            while not self.stopping.wait(REQUEST_INTERVAL_S):
                self.request(self.cluster, self.completed)
                self.completed += 1
        except Exception as error:
            self.error = error

    def has_completed(self, count):
        assert not self.error, f"{self.name} failed in request {self.completed}: {self.error!r}"
        return self.completed >= count

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *exception):
        self.stopping.set()
        self.join()
        assert self.has_completed(1)


def await_progress(clients):
    """Waits until each client has finished its current request, and has then started a request at each of its servers."""
    targets = [(client, client.completed + 4) for client in clients]
    until("all clients make progress", lambda: all(client.has_completed(count) for client, count in targets), 3 * DEADLINE_S)


def rotate(servers, number):
    """Returns the order in which request `number` tries the servers."""
    first = number % len(servers)
    return servers[first:] + servers[:first]


def resolve(cluster, servers, name):
    """Like a resolver, fails over after a timeout or SERVFAIL, and accepts any other answer."""
    for server in servers:
        reply = dnsquery.lookup((server.address, cluster.dns_port), name, dnsquery.A)
        if reply and reply[0] != dnsquery.SERVFAIL:
            return sorted(socket.inet_ntoa(data) for kind, _, data in reply[1] if kind == dnsquery.A)
    return None


def await_addresses(cluster, name, nodes):
    addresses = sorted(node.address for node in nodes)
    until(f"{name} resolves to {addresses}",
          lambda: all(resolve(cluster, [server], name) == addresses for server in cluster.dns_servers), 3 * DEADLINE_S)


def send_request(address, port, method, path, headers, body=None):
    with contextlib.closing(http.client.HTTPConnection(address, port, timeout=DEADLINE_S)) as connection:
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        return response.status, response.read()


# ---- requests ----

def resolve_service(cluster, number):
    addresses = resolve(cluster, rotate(cluster.dns_servers, number), f"web.{ZONE}")
    assert addresses and set(addresses) <= {host.address for host in cluster.hosts}, addresses


def fetch_site(cluster, number):
    """Tries only one nginx, because DNS must not return a drained nginx."""
    addresses = resolve(cluster, cluster.dns_servers, SITE)
    assert addresses, f"{SITE} does not resolve"
    response = send_request(rotate(addresses, number)[0], cluster.http_port, "GET", "/", {"Host": SITE})
    assert response[0] == 200, response


def write_row(cluster, number):
    failures = []
    for replica in rotate(cluster.replicas, number):
        try:
            response = send_request(replica.address, cluster.api_port, "PUT", f"/store/orders/{number}",
                                    {"Authorization": f"Bearer {API_TOKEN}"}, json.dumps({"number": number}))
            if response[0] == 200:
                return
            failures.append(response)
        except (OSError, http.client.HTTPException) as error:
            failures.append(error)
    raise AssertionError(failures)


def append_entry(cluster, number):
    failures = []
    for host in rotate(cluster.hosts, number):
        result = host.cli("log append", "audit", number)
        if result.returncode == 0:
            return
        failures.append(result.stderr)
    raise AssertionError(failures)


def read_rows(replica):
    return {item["row"]["number"] for item in replica.json("store list", "orders") or []}


def read_entries(node):
    return {int(json.loads(line)["data"]) for line in node.cli("log read", "audit", "--format", "json").stdout.splitlines()}


# ---- the procedure ----

def install(cluster, clients, node, build):
    """Restarts a node with the programs of `build`. The clients must make progress during and after the restart."""
    is_proxy = node in cluster.proxies
    if is_proxy:
        run_ok(node.host, "drain")
        await_addresses(cluster, SITE, [host for host in cluster.hosts if host is not node.host])
        await_progress(clients)
    assert node.stop() == 0
    await_progress(clients)
    cluster.start_build(node, build)
    if is_proxy:
        run_ok(node.host, "undrain")
    for name in SITE, f"web.{ZONE}":
        await_addresses(cluster, name, cluster.hosts)
    await_progress(clients)


def check_announcements(cluster, service):
    """A new service of each host reaches each DNS server and nginx, whichever releases these nodes run."""
    for host in cluster.hosts:
        name = f"{service}-{host.name}"
        run_ok(host, "announce", name, cluster.backend_port, "--vhost", f"www-{name}.{ZONE}")
        await_addresses(cluster, f"{name}.{ZONE}", [host])
        until(f"each nginx proxies to {name}", lambda: all(
            send_request(proxy.host.address, cluster.http_port, "GET", "/", {"Host": f"www-{name}.{ZONE}"})[0] == 200
            for proxy in cluster.proxies))


def check_previous_features(cluster):
    """The features of the previous release do not wait for the new feature level."""
    control, host = cluster.controls[0], cluster.hosts[0]
    run_ok(host, "announce", "spare", cluster.backend_port, "--backup")
    await_addresses(cluster, f"spare.{ZONE}", [host])
    run_ok(host, "announce", "canary", cluster.backend_port, "--tag", "v1")
    run_ok(control, "split", "canary", "v1=100")
    run_ok(control, "split", "canary", "--clear")
    run_ok(control, "token create", "--roles", "host", "--names", "shop")
    assert any(token["names"] for token in host.json("token list"))


def upgrade_all_nodes(cluster, clients):
    kinds = cluster.controls, cluster.dns_servers, cluster.hosts, cluster.proxies, cluster.replicas
    first_of_each_kind = [nodes[0] for nodes in kinds]
    for node in first_of_each_kind:
        install(cluster, clients, node, BUILD)
    check_announcements(cluster, "mixed")
    check_previous_features(cluster)

    # With only one node left on the previous release, the leader runs this release. A rollback must still work.
    *others, last = (node for nodes in kinds for node in nodes[1:])
    for node in others:
        install(cluster, clients, node, BUILD)
    for node in first_of_each_kind:
        install(cluster, clients, node, cluster.old_build)
    check_announcements(cluster, "rollback")
    for node in first_of_each_kind:
        install(cluster, clients, node, BUILD)
    assert cluster.read_feature_levels() == {previous_release.FEATURE_LEVEL}
    until("the status names the only older node", lambda: cluster.controls[0].facts()["control.older"] == last.name)
    check_previous_features(cluster)

    install(cluster, clients, last, BUILD)
    until("the new feature level is committed", lambda: cluster.read_feature_levels() == {previous_release.FEATURE_LEVEL + 1})
    check_announcements(cluster, "upgraded")
    await_progress(clients)


def check_joins(cluster, join_token):
    """Tokens of the previous release admit nodes of this release. A node of the previous release is refused."""
    for name, token in ("joiner", join_token), ("offline-joiner", cluster.dir / "host.token"):
        cluster.start_build(cluster.add_machine(name, "host", f"token_file: {token}"), BUILD)
    outdated = cluster.add_machine("outdated", "host").start()
    until("the previous release is refused", lambda: outdated.logged("feature level"))
    assert outdated.name not in cluster.controls[0].members()
    outdated.kill()


def check_restore(cluster, backup, entry_count):
    """This release restores a backup of the previous release, and the running nodes follow the restored node."""
    for node in cluster.controls:
        node.kill()
        shutil.rmtree(node.data)
    restored = cluster.controls[0]
    restored.file.write_text(restored.text.replace("control: {bootstrap: true}", ""))
    result = hivemind("control", "restore", backup, "-c", restored.file, "--yes")
    assert result.returncode == 0, result
    cluster.start_build(restored, BUILD)
    until("the log has the entries of the backup", lambda: read_entries(restored) >= set(range(entry_count)))
    epoch = restored.facts()["epoch"]
    for node in *cluster.dns_servers, *cluster.hosts, *cluster.proxies:
        until(f"{node.name} follows the restored node", lambda: node.facts()["epoch"] == epoch and node.is_healthy(), 3 * DEADLINE_S)
    check_announcements(cluster, "restored")


def test_losses_with_a_node_of_the_previous_release():
    with UpgradeCluster() as cluster:
        cluster.join = cluster.join[:1]
        node = cluster.add_machine("c1", "control, host", "control: {bootstrap: true}")
        until("the node is healthy", node.start().is_healthy)
        run_ok(node, "announce", "web", 8081, "--check", "none", "--tag", "v1")
        run_ok(node, "split", "web", "v1=100")
        done = hivemind("announce", "web", 8081, "--check", "none", "--tag", "v2", "--format", "json", "--socket", node.socket)
        assert json.loads(done.stdout)["losses"] == [{"service": "web", "site": "", "cause": "split_excludes"}], done


def test_rolling_upgrade():
    with UpgradeCluster() as cluster:
        cluster.start_previous_release()
        run_ok(cluster.controls[0], "log create", "audit")
        run_ok(cluster.controls[0], "store create", "orders")
        until("three replicas are ready", lambda: all(node.cli("store status").stdout.count("ready") == 3 for node in cluster.replicas))
        check_announcements(cluster, "initial")
        await_addresses(cluster, SITE, cluster.hosts)
        join_token = cluster.create_join_token("joiner")
        backup = cluster.dir / "control.backup"

        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(Client(cluster, request)) for request in (write_row, append_entry, resolve_service, fetch_site)]
            row_writer, log_writer = clients[:2]
            await_progress(clients)
            entries_in_backup = log_writer.completed
            run_ok(cluster.controls[0], "control backup", backup)
            upgrade_all_nodes(cluster, clients)
        print("requests without an error:", ", ".join(f"{client.name} {client.completed}" for client in clients))

        for node in cluster.replicas:
            until(f"{node.name} has every acknowledged row", lambda: read_rows(node) == set(range(row_writer.completed)))
        for node in cluster.controls:
            until(f"{node.name} has every acknowledged entry", lambda: read_entries(node) == set(range(log_writer.completed)))
        check_joins(cluster, join_token)
        check_restore(cluster, backup, entries_in_backup)
