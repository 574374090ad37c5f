"""The upgrade from release 1.3 and its rollback, with the programs of that release and the commands of
docs/how-to/upgrade-from-1.3.md."""

import contextlib
import http.client
import json
import signal
import subprocess
import threading
import time

import pytest

import previous_release
import requirements
from cluster import BUILD, DEADLINE_S, ENVIRONMENT, free_ports, hivemind, until
from manual_blocks import read_blocks
from paths import ROOT
from secure import run_ok, run_refused
from upgrade_cluster import OFFICE, OUTSIDE, SETTLE_S, SITE, ZONE, UpgradeCluster
from upgrade_manual import PAGE, Operator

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


def read_releases(cluster):
    return {node.facts()["release"] for node in cluster.nodes.values() if node.alive()}


# ---- dedicated control nodes ----

class Containers:
    """A container engine with one container on the machine of `host`, and the reader of its labels."""

    def __init__(self, cluster, host):
        self.cluster, self.host = cluster, host
        self.path = cluster.dir / "engine.sock"
        fake_engine = requirements.import_module_helper("containers", "fake_engine")
        self.engine = cluster.cleanup.enter_context(contextlib.closing(fake_engine.Engine(self.path)))
        self.name = self.reader = None
        self.restart_reader(host)
        cluster.cleanup.callback(self.stop_reader)

    def stop_reader(self):
        if self.reader:
            self.reader.kill()
            self.reader.wait()

    def restart_reader(self, restarted_node):
        if restarted_node is self.host:
            self.stop_reader()
            self.reader = subprocess.Popen([self.host.program, "read-containers", "--engine", self.path, "--socket", self.host.socket],
                                           env=ENVIRONMENT)

    def deploy(self, name, label):
        self.engine.run(name, self.cluster.start_application("blog", "0.0.0.0"), {"hivemind": label}, listens=False)
        until(f"{name} is announced", lambda: name in self.host.cli("withdraw", "blog").stderr or self.count_instances() == 2)
        if self.name:
            self.engine.remove(self.name)
            until(f"{self.name} is withdrawn", lambda: self.count_instances() == 1)
        self.name = name

    def count_instances(self):
        return len(self.host.json("services", "blog") or [])


class Shop:
    """A cluster of release 1.3 with dedicated control nodes, whose site rules are in tags."""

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

    def announce_with_rule_tags(self):
        announce(self.hosts, "api", self.ports["api"])
        announce(self.hosts, "admin", self.ports["admin"], "--vhost", f"admin.{ZONE}", "--allow-from", OFFICE)
        announce(self.hosts, "web", self.ports["web"], "--vhost", SITE, "--route", "/api=api,strip", "--route", "/admin=admin")
        announce(self.hosts[1:], "web", self.ports["preview"], "--vhost", f"preview.{ZONE}")
        announce([self.wiki_host], "wiki", self.ports["wiki"], "--vhost", f"wiki.{ZONE}", "--allow-from", OFFICE)
        self.containers.deploy("blog-1", f"blog --vhost blog.{ZONE} --allow-from {OFFICE}")
        self.wiki_host.kill()
        until("the host of the wiki has failed", lambda: "h3" not in (self.cluster.controls[0].members() or ["h3"]), SETTLE_S)

    def remove_rule_tags(self):
        announce(self.hosts, "web", self.ports["web"], "--vhost", SITE)
        announce(self.hosts, "admin", self.ports["admin"])
        self.containers.deploy("blog-2", f"blog --vhost blog.{ZONE}")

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


def list_finding_kinds(cluster):
    backup = cluster.dir / "findings.backup"
    run_ok(cluster.controls[0], "control backup", backup)
    result = hivemind("control", "backup", "--check", backup, "--format", "json")
    print(result.stdout)
    return {finding["kind"] for finding in json.loads(result.stdout)["findings"]}


def check_site_commands_are_refused(shop, sites):
    refusal = run_refused(shop.cluster.controls[0], "site apply", sites)
    assert "runs release 1.3" in refusal and "d1" in refusal and "h1-nginx" in refusal, refusal
    assert "Run site commands on a node with release 2.0" in run_refused(shop.hosts[0], "site list")
    releases = {member["name"]: member["release"] for member in shop.cluster.controls[0].json("members", "--all")["members"]}
    assert (releases["c1"], releases["h1"]) == ("2.0", "1.3"), releases


def check_host_of_1_3_returns(shop):
    """The host was switched off before step 1, and so still has its rule tag."""
    shop.cluster.start_build(shop.wiki_host, shop.cluster.old_build)
    await_pages(shop.cluster, {}, {"wiki/": "wiki /"})
    assert "h3" in run_refused(shop.cluster.controls[0], "upgrade finalize", "--yes")


def test_upgrade_and_rollback_under_load_fail_no_request_and_open_no_page():
    with UpgradeCluster() as cluster:
        shop = Shop(cluster)
        shop.announce_with_rule_tags()
        shop.await_all_pages()
        assert list_finding_kinds(cluster) == {"removed_tag", "stored_allowlist", "retained_rule", "no_instance"}
        sites = cluster.dir / "sites.yaml"

        with Load(shop.fetch_from_office, shop.fetch_from_outside, shop.write_row) as load:
            operator = Operator(cluster, load.await_progress)
            operator.after_start = shop.containers.restart_reader
            operator.declare_sites(lambda site: not site.startswith("preview."))
            shop.remove_rule_tags()
            shop.await_all_pages()
            operator.check_backup()

            operator.upgrade_control_nodes()
            shop.await_all_pages()
            check_site_commands_are_refused(shop, sites)
            operator.upgrade_machines(*shop.servers, *shop.hosts)
            shop.await_all_pages()
            assert previous_release.VERSION not in read_releases(cluster)
            assert cluster.read_feature_levels() == {OLD_LEVEL}
            check_host_of_1_3_returns(shop)

            # The first site command deletes the records of release 1.3.
            sites.write_text(sites.read_text() + f"  - {{name: new.{ZONE}, service: api, allow: any}}\n")
            run_ok(cluster.controls[0], "site apply", sites)
            await_pages(cluster, {"new/": "api /"}, {})
            shop.await_all_pages()

            operator.roll_back(*shop.servers, *shop.hosts)
            assert read_releases(cluster) == {previous_release.VERSION}
            await_pages(cluster, {"new/": 404}, {})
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
    announce(machines, "web", cluster.start_application("web", *addresses), "--vhost", SITE)
    sites = cluster.dir / "sites.yaml"
    sites.write_text(f"sites: [{{name: {SITE}, service: web, allow: any, exclusive: [], "
                     f"routes: [{{prefix: /admin, service: admin, allow: [{OFFICE}]}}]}}]")
    run_ok(machines[0], "site apply", sites)
    await_shop(cluster)
    return machines


def await_shop(cluster):
    await_pages(cluster, {"shop/": "web /"}, {"shop/admin/users": "admin /admin/users"})
    addresses = [node.address for node in cluster.controls]
    for server in cluster.dns_servers:
        until(f"{server.name} returns every instance", lambda: cluster.resolve([server], f"web.{ZONE}") == addresses, SETTLE_S)


def upgrade_control_nodes_under_load(cluster):
    """Checks that every nginx keeps serving. Prints the longest time without an answer from any DNS server."""
    answered_at = [time.monotonic()]

    def fetch_pages(number):
        address = rotate(cluster.controls, number)[0].address
        responses = cluster.fetch(address, "shop/"), cluster.fetch(address, "shop/admin/users", OUTSIDE)
        assert responses == ("web /", 403), (address, responses)

    def resolve_site(_):
        if cluster.resolve([server for server in cluster.dns_servers if server.alive()], SITE):
            answered_at.append(time.monotonic())

    with Load(fetch_pages, resolve_site) as load:
        operator = Operator(cluster, load.await_progress)
        operator.check_backup()
        operator.upgrade_control_nodes()
        await_shop(cluster)
    print(f"DNS paused for {max(after - before for before, after in zip(answered_at, answered_at[1:])):.1f} s")
    operator.after_command = lambda: None
    return operator


@pytest.mark.parametrize("machine_count", [1, 3])
def test_machines_with_all_roles_keep_proxying_and_roll_back_after_finalization(machine_count):
    with UpgradeCluster() as cluster:
        machines = start_all_roles(cluster, machine_count)
        operator = upgrade_control_nodes_under_load(cluster)
        operator.upgrade_machines(*machines)
        await_shop(cluster)
        assert cluster.read_feature_levels() == {OLD_LEVEL}
        operator.finalize()
        until("the new level is committed", lambda: cluster.read_feature_levels() == {OLD_LEVEL + 1})

        operator.roll_back()
        assert read_releases(cluster) == {previous_release.VERSION}
        await_shop(cluster)


def test_a_host_of_1_3_stalls_without_a_removal():
    with UpgradeCluster() as cluster:
        control, = cluster.add_controls(1, "control, dns")
        old_server = cluster.add_machine("d1", "dns")
        stalled, other = (cluster.add_machine(name, "host", "services: [{name: web, port: 80}]") for name in ("h1", "h2"))
        cluster.start_all()
        Operator(cluster).upgrade_control_nodes()
        cluster.await_health()
        both = [stalled.address, other.address]
        until("both instances are served", lambda: cluster.resolve([control], f"web.{ZONE}") == both)
        stalled.signal(signal.SIGSTOP)
        until("the host is marked", lambda: cluster.resolve([control], f"web.{ZONE}") == [other.address])
        assert cluster.resolve([old_server], f"web.{ZONE}") == both
        stalled.signal(signal.SIGCONT)
        until("the mark has ended", lambda: cluster.resolve([control], f"web.{ZONE}") == both)
        assert "member_failed" not in run_ok(control, "events", "--host", "h1")


# ---- guards ----

def await_status(node, text):
    until(f"the status of {node.name} has {text!r}", lambda: text in node.poll("status").stdout, SETTLE_S)


def read_log_files(node):
    return {path.name: path.read_bytes() for pattern in ("format", "journal-*", "snapshot-*") for path in node.data.glob(pattern)}


def test_an_upgrade_that_is_cancelled_before_the_restore_loses_nothing():
    with UpgradeCluster() as cluster:
        cluster.add_controls(3)
        cluster.start_all()
        epoch = cluster.controls[0].facts()["epoch"]
        operator = Operator(cluster)
        _, followers = operator.upgrade_followers()
        files = read_log_files(followers[0])
        assert followers[0].start().wait() == 1
        assert followers[0].logged("has the Raft log of hivemind 1.3.0") and followers[0].logged("hivemind control rejoin")
        assert read_log_files(followers[0]) == files

        block, = read_blocks(PAGE, "Before the restore")
        operator.run(block, *followers)
        cluster.await_health()
        assert cluster.controls[0].facts()["epoch"] == epoch


def test_no_node_of_2_0_joins_a_control_plane_of_1_3():
    with UpgradeCluster() as cluster:
        *_, control = cluster.add_controls(3)
        host = cluster.add_machine("h1", "host")
        cluster.start_all()
        for node in control, host:
            assert node.stop() == 0
            node.program = BUILD / "bin" / "hivemind"
        assert hivemind("control", "rejoin", "--yes", "--config", control.file).returncode == 0
        for _ in range(2):  # at the second start, the leader already counts the control node as a member
            for node in control, host:
                await_status(node.start(), "the control plane runs release 1.3")
            until("the leader has admitted the node", lambda: control.name in cluster.controls[0].cli("control status").stdout, SETTLE_S)
            run_ok(cluster.controls[0], "emit", "entry")
            assert control.members() == [] and not control.is_healthy()
            for node in control, host:
                assert node.stop() == 0


def test_control_nodes_of_1_3_neither_join_nor_replay_a_control_plane_of_2_0():
    with UpgradeCluster() as cluster:
        cluster.add_controls(3)
        cluster.start_all()
        operator = Operator(cluster)
        leader, (restored, _) = operator.upgrade_followers()
        operator.restore_backup(leader, restored)
        await_status(leader.start(), "hivemind control rejoin")
        run_ok(leader, "control rejoin", "--yes")
        await_status(leader, "control nodes of releases 1.3 and 2.0 cannot form one control plane")
        assert restored.members() == [restored.name]
        assert leader.stop() == 0
        operator.rejoin(leader)

        assert leader.stop() == 0
        leader.program = cluster.program
        assert leader.start().wait() == 1 and leader.logged("written by a newer release")


def test_a_node_of_2_0_does_not_follow_a_restore_by_1_3():
    with UpgradeCluster() as cluster:
        control, = cluster.add_controls(1)
        host = cluster.add_machine("h1", "host")
        cluster.start_all()
        operator = Operator(cluster)
        operator.upgrade_control_nodes()
        operator.upgrade_machines(host)
        downgrade, *blocks = read_blocks(PAGE, "After the restore")
        for block in blocks:
            operator.run(block, control)
        await_status(host, "the control plane runs release 1.3")
        operator.run(downgrade, host)
        cluster.await_health()


@pytest.mark.needs("root", "mounts")
def test_the_package_refuses_to_upgrade_a_running_control_node():
    def run_preinst(node, version):
        script = 'mount -t tmpfs none /run && mkdir /run/hivemind && ln -s "$1" /run/hivemind && exec sh "$2" upgrade "$3"'
        return subprocess.run(["unshare", "--mount", "sh", "-c", script, "sh", node.socket, ROOT / "debian/hivemind.preinst", version],
                              env={**ENVIRONMENT, "PATH": f"{cluster.program.parent}:{ENVIRONMENT['PATH']}"},
                              capture_output=True, text=True, check=False)

    with UpgradeCluster() as cluster:
        control, = cluster.add_controls(1)
        host = cluster.add_machine("h1", "host")
        cluster.start_all()
        refusal = run_preinst(control, previous_release.VERSION)
        assert refusal.returncode == 1 and "Upgrade from 1.3" in refusal.stdout, refusal
        assert run_preinst(control, "2.0.0").returncode == 0
        assert run_preinst(host, previous_release.VERSION).returncode == 0
        assert control.stop() == 0
        assert run_preinst(control, previous_release.VERSION).returncode == 0
