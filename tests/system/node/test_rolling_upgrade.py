"""The rolling upgrade from the previous release and its rollbacks, with the programs of that release and the commands of
docs/how-to/rolling-upgrade.md."""

import contextlib
import http.client
import json
import threading

import pytest

import previous_release
from cluster import DEADLINE_S, free_ports, until
from secure import run_ok, run_refused
from upgrade_cluster import OFFICE, OUTSIDE, SETTLE_S, SITE, ZONE, Containers, UpgradeCluster
from upgrade_manual import Operator

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.slow, pytest.mark.needs("nginx_module")]

OLD_LEVEL = previous_release.FEATURE_LEVEL
REQUEST_INTERVAL_S = 0.05
API_TOKEN = "0123456789abcdef-upgrade"
# The response of the backend for each URL. Only the office may read the restricted pages.
PUBLIC_PAGES = {"shop/": "web /", "shop/api/items": "api /items"}
RESTRICTED_PAGES = {"shop/admin/users": "admin /admin/users", "admin/users": "admin /users"}
# These sites have at most one instance, so they are unavailable while its host restarts.
SINGLE_PUBLIC_PAGES = {"preview/": "preview /"}
SINGLE_RESTRICTED_PAGES = {"blog/": "blog /"}
SITES = f"""
sites:
  - name: {SITE}
    service: web
    allow: any
    routes:
      - {{prefix: /api, service: api, strip: true}}
      - {{prefix: /admin, service: admin, allow: [{OFFICE}]}}
  - {{name: admin.{ZONE}, service: admin, allow: [{OFFICE}]}}
  - {{name: blog.{ZONE}, service: blog, allow: [{OFFICE}]}}
  - {{name: wiki.{ZONE}, service: wiki, allow: [{OFFICE}]}}
"""


# ---- clients ----

class Client(threading.Thread):
    """Calls `request` with the numbers 0, 1, 2 and so on. The first exception stops the client and fails the test."""

    def __init__(self, request):
        super().__init__(name=request.__name__, daemon=True)
        self.request = request
        self.completed = 0
        self.error = None
        self.stopping = threading.Event()

    def run(self):
        try:
            while not self.stopping.wait(REQUEST_INTERVAL_S):
                self.request(self.completed)
                self.completed += 1
        except Exception as error:
            self.error = error

    def has_completed(self, count):
        assert not self.error, f"{self.name} failed in request {self.completed}: {self.error!r}"
        return self.completed >= count


class Load:
    """Runs a client for each function during a `with` block."""

    def __init__(self, *requests):
        self.clients = [Client(request) for request in requests]

    def __enter__(self):
        for client in self.clients:
            client.start()
        return self

    def __exit__(self, *exception):
        for client in self.clients:
            client.stopping.set()
            client.join()
        print("requests without an error:", ", ".join(f"{client.name} {client.completed}" for client in self.clients))
        assert all(client.has_completed(1) for client in self.clients)

    def await_progress(self):
        """Waits until each client has finished its current request, and has then started a request at each of its servers."""
        targets = [(client, client.completed + 4) for client in self.clients]
        until("all clients make progress", lambda: all(client.has_completed(count) for client, count in targets), SETTLE_S)


def rotate(servers, number):
    """Returns the order in which request `number` tries the servers."""
    first = number % len(servers)
    return servers[first:] + servers[:first]


def await_pages(cluster, public, restricted):
    expected = {(url, client): page for url, page in public.items() for client in (OFFICE, OUTSIDE)}
    for url, page in restricted.items():
        expected.update({(url, OFFICE): page, (url, OUTSIDE): 403})
    for host in cluster.proxies:
        for (url, client), page in expected.items():
            until(f"{host.name} responds to {url} from {client} with {page}", lambda: cluster.fetch(host.address, url, client) == page,
                  SETTLE_S)


def announce(hosts, service, port, *options):
    for host in hosts:
        run_ok(host, "announce", service, port, *options)


def apply_sites(cluster, text):
    file = cluster.dir / "sites.yaml"
    file.write_text(text)
    run_ok(cluster.controls[0], "site apply", file)


def read_releases(cluster):
    return {node.facts()["release"] for node in cluster.nodes.values() if node.alive()}


# ---- dedicated control nodes ----

class Shop:
    """A cluster of the previous release with dedicated control nodes. The only host of the wiki has failed."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.api_port, = free_ports(1)
        tokens = cluster.dir / "api-tokens"
        tokens.touch(mode=0o600)
        tokens.write_text(f"{API_TOKEN} admin\n")
        api = f"http: {{listen: 'ADDRESS:{self.api_port}', tokens: {tokens}}}"
        cluster.add_controls(3)
        self.servers = [cluster.add_machine(name, "dns, store, http", api) for name in ("d1", "d2", "d3")]
        self.hosts = [cluster.add_machine(name, "nginx") for name in ("h1", "h2")]
        self.wiki_host = cluster.add_machine("h3", "host")
        cluster.start_all()
        run_ok(cluster.controls[0], "store create", "orders")
        until("three replicas are ready", lambda: all(node.cli("store status").stdout.count("ready") == 3 for node in self.servers))
        addresses = [host.address for host in (*self.hosts, self.wiki_host)]
        self.ports = {name: cluster.start_application(name, *addresses) for name in ("web", "api", "admin", "preview", "wiki")}
        self.containers = Containers(cluster, self.hosts[0])

    def deploy(self):
        apply_sites(self.cluster, SITES)
        for service in "web", "api", "admin":
            announce(self.hosts, service, self.ports[service])
        announce(self.hosts[1:], "web", self.ports["preview"], "--vhost", f"preview.{ZONE}")
        announce([self.wiki_host], "wiki", self.ports["wiki"])
        self.containers.deploy("blog")
        self.wiki_host.kill()
        until("the host of the wiki has failed", lambda: "h3" not in (self.cluster.controls[0].members() or ["h3"]), SETTLE_S)

    def await_all_pages(self):
        await_pages(self.cluster, {**PUBLIC_PAGES, **SINGLE_PUBLIC_PAGES}, {**RESTRICTED_PAGES, **SINGLE_RESTRICTED_PAGES})
        for host in self.hosts:
            assert self.cluster.fetch(host.address, "wiki/", OUTSIDE) == 403

    def choose_nginx(self, number):
        """Returns only one address, because DNS must not return a drained nginx."""
        addresses = self.cluster.resolve(rotate(self.servers, number), SITE)
        assert addresses, f"{SITE} does not resolve"
        return rotate(addresses, number)[0]

    def fetch_from_office(self, number):
        for url, page in {**PUBLIC_PAGES, **RESTRICTED_PAGES}.items():
            response = self.cluster.fetch(self.choose_nginx(number), url)
            assert response == page, (url, response)

    def fetch_from_outside(self, number):
        for url in *RESTRICTED_PAGES, *SINGLE_RESTRICTED_PAGES, "wiki/":
            response = self.cluster.fetch(self.choose_nginx(number), url, OUTSIDE)
            assert response == 403, (url, response)

    def write_row(self, number):
        failures = []
        for replica in rotate(self.servers, number):
            try:
                with contextlib.closing(http.client.HTTPConnection(replica.address, self.api_port, timeout=DEADLINE_S)) as connection:
                    connection.request("PUT", f"/store/orders/{number}", json.dumps({"number": number}),
                                       {"Authorization": f"Bearer {API_TOKEN}"})
                    response = connection.getresponse()
                    if response.status == 200:
                        return
                    failures.append(response.read())
            except (OSError, http.client.HTTPException) as error:
                failures.append(error)
        raise AssertionError(failures)


def check_offline_host_returns(shop):
    """The host was switched off during the upgrade, and so still runs the previous release."""
    shop.cluster.start_build(shop.wiki_host, shop.cluster.old_build)
    await_pages(shop.cluster, {}, {"wiki/": "wiki /"})
    assert "h3" in run_refused(shop.cluster.controls[0], "upgrade finalize", "--yes")


def test_upgrade_and_rollback_under_load_fail_no_request_and_open_no_page():
    with UpgradeCluster() as cluster:
        shop = Shop(cluster)
        shop.deploy()
        shop.await_all_pages()
        # Each role runs both releases for a while.
        machines = [shop.hosts[0], shop.servers[0], *cluster.controls, *shop.servers[1:], shop.hosts[1]]

        with Load(shop.fetch_from_office, shop.fetch_from_outside, shop.write_row) as load:
            operator = Operator(cluster, load.await_progress)
            operator.after_start = shop.containers.restart_reader
            operator.back_up_and_hold()
            operator.upgrade(*machines)
            shop.await_all_pages()
            assert previous_release.VERSION not in read_releases(cluster)
            assert cluster.read_feature_levels() == {OLD_LEVEL}
            check_offline_host_returns(shop)

            apply_sites(cluster, SITES + f"  - {{name: new.{ZONE}, service: api, allow: any}}\n")
            await_pages(cluster, {"new/": "api /"}, {})

            operator.roll_back_during_hold(*machines)
            assert read_releases(cluster) == {previous_release.VERSION}
            await_pages(cluster, {"new/": "api /"}, {})
            shop.await_all_pages()

        written = set(range(load.clients[-1].completed))
        for node in shop.servers:
            until(f"{node.name} has every acknowledged row",
                  lambda: {item["row"]["number"] for item in node.json("store list", "orders") or []} == written)


# ---- control nodes with all roles ----

def start_all_roles(cluster, count):
    """Each machine has an instance of the site `shop`, whose path /admin is restricted."""
    machines = cluster.add_controls(count, "control, dns, nginx")
    cluster.start_all()
    addresses = [node.address for node in machines]
    announce(machines, "admin", cluster.start_application("admin", *addresses))
    announce(machines, "web", cluster.start_application("web", *addresses))
    apply_sites(cluster, f"sites: [{{name: {SITE}, service: web, allow: any, "
                         f"routes: [{{prefix: /admin, service: admin, allow: [{OFFICE}]}}]}}]")
    await_shop(cluster)
    return machines


def await_shop(cluster):
    await_pages(cluster, {"shop/": "web /"}, {"shop/admin/users": "admin /admin/users"})
    addresses = [node.address for node in cluster.controls]
    for server in cluster.dns_servers:
        until(f"{server.name} returns every instance", lambda: cluster.resolve([server], f"web.{ZONE}") == addresses, SETTLE_S)


def check_later_route_is_closed(cluster):
    """The backup lacks this restriction, so nginx must keep its own rules."""
    for host in cluster.proxies:
        assert until(f"nginx on {host.name} responds", lambda: try_fetch(cluster, host, "shop/later"), SETTLE_S) == 403


def try_fetch(cluster, host, url):
    with contextlib.suppress(ConnectionError):
        return cluster.fetch(host.address, url, OUTSIDE)
    return None


@pytest.mark.parametrize("machine_count", [1, 3])
def test_machines_with_all_roles_roll_back_after_finalization(machine_count):
    with UpgradeCluster() as cluster:
        machines = start_all_roles(cluster, machine_count)
        operator = Operator(cluster)
        operator.back_up_and_hold()
        operator.upgrade(*machines)
        await_shop(cluster)
        assert cluster.read_feature_levels() == {OLD_LEVEL}
        operator.finalize()
        until("the new level is committed", lambda: cluster.read_feature_levels() == {OLD_LEVEL + 1})

        apply_sites(cluster, f"sites: [{{name: {SITE}, service: web, allow: any, routes: [{{prefix: /later, allow: [{OFFICE}]}}, "
                             f"{{prefix: /admin, service: admin, allow: [{OFFICE}]}}]}}]")
        operator.after_command = lambda: check_later_route_is_closed(cluster)
        operator.roll_back_after_finalization()
        assert read_releases(cluster) == {previous_release.VERSION}
        await_shop(cluster)
