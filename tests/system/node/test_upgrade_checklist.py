"""Follows docs/how-to/upgrade-to-3.0.md, from a cluster of the previous release that has the set-up of every step. The checks and
the configuration lines come from that page, or from the notice that the page refers to."""

import contextlib
import http.client
import json
import pathlib
import re
import shlex
import signal
import subprocess
import uuid

import pytest

import dnsquery
import namespaces
import previous_release
import site_file
from cluster import DEADLINE_S, ENVIRONMENT, free_ports, until
from nginx_program import nginx_command
from paths import ROOT
from secure import run_ok
from site_file import route, site
from upgrade_cluster import OFFICE, SETTLE_S, ZONE, Backend, Containers, UpgradeCluster
from upgrade_manual import Operator

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.slow, pytest.mark.needs("nginx_module", "curl"),
              pytest.mark.namespaces("net", "mount")]

OUTSIDER, CDN, VISITOR, PUBLIC_ADDRESS = "198.51.100.9", "198.51.100.10", "203.0.113.5", "203.0.113.80"
BLOG, INTRANET = f"blog.{ZONE}", f"intranet.{ZONE}"


class Application(Backend):
    """Permits shared caches, and responds to /client with the first address of X-Forwarded-For."""

    def do_GET(self):
        if self.path == "/client":
            self.path = self.headers["X-Forwarded-For"].split(",")[0]
        super().do_GET()

    def end_headers(self):
        self.send_header("Cache-Control", "public, max-age=3600")
        super().end_headers()


class Deployment:
    """A control node with DNS and the store, and a host with nginx, the HTTP API and containers."""

    def __init__(self, cluster):
        self.cluster, self.sites = cluster, {}
        self.api_port, = free_ports(1)
        self.control, = cluster.add_controls(1, "control, dns, store, host")
        self.host = cluster.add_machine("h1", "nginx, http", f"http: {{listen: '127.0.0.1:{self.api_port}'}}")
        self.proxy = cluster.proxies[self.host]
        self.edit_node(self.control, "vhosts_allow: [", "vhosts_allow: [example.com, ")
        self.edit_nginx("socket {socket};", f" public_address {PUBLIC_ADDRESS};")
        self.edit_nginx("location / {{ if", "", before="proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;\n")
        cluster.start_all()
        self.containers = Containers(cluster, self.host)
        self.announce("blog")
        self.declare(site(BLOG, "blog", route("/api", allow=["private"])))

    def announce(self, service, *options, node=None, application=None):
        node = node or self.host
        port = self.cluster.start_application(application or service, node.address, handler=Application)
        run_ok(node, "announce", service, port, *options)
        return port

    def declare(self, *sites):
        self.sites |= {one["name"]: one for one in sites}
        site_file.apply(self.control, *sites)

    def add_route(self, name, text):
        """`text` is a route in YAML."""
        file = self.control.dir / "route.yaml"
        self.sites[name]["routes"] += (text,)
        file.write_text(re.sub(r'"(\{prefix.*?\})"(?=[],])', r"\1", json.dumps({"sites": [self.sites[name]]})))
        run_ok(self.control, "site apply", file)

    @staticmethod
    def edit_node(node, old, new):
        text = node.file.read_text()
        assert old in text, text
        node.file.write_text(text.replace(old, new))

    def edit_nginx(self, anchor, after, before=""):
        """Inserts text around `anchor`, which is a part of the template."""
        assert anchor in self.proxy.template
        before, after = (text.replace("{ ", "{{ ").replace(" }", " }}") for text in (before, after))
        self.proxy.template = self.proxy.template.replace(anchor, before + anchor + after, 1)

    def delete_nginx_line(self, directive):
        self.proxy.template, count = re.subn(rf"{directive} [^;]*;", "", self.proxy.template)
        assert count == 1

    def restart(self, node):
        assert node.stop() == 0
        node.start()
        self.containers.restart_reader(node)
        self.cluster.await_health()

    def run_shell(self, node, script):
        """Runs commands as the operator of the machine would. The test's directory stands for the system's directories."""
        nginx = shlex.join(nginx_command("stderr", *self.proxy.write_config()))
        functions = (f'nginx() {{ {nginx} "$@"; }}\n'
                     f'hivemind() {{ if [ $1 = doctor ]; then set -- "$@" -c {node.file}; fi; {node.program} "$@"; }}\n')
        script = re.sub("/var/log/nginx|/usr/local/bin", str(self.cluster.dir), script).replace("DIRECTORY", "scripts")
        return subprocess.run(["bash", "-c", functions + script], cwd=self.cluster.dir, env={**ENVIRONMENT, "HIVEMIND_SOCKET": str(node.socket)},
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=SETTLE_S, check=False)

    def fetch(self, name, path="/", client=OUTSIDER, server=None, **headers):
        """Returns the status, and after a success also the body and Cache-Control."""
        connection = http.client.HTTPConnection(*server or (self.host.address, self.cluster.http_port), DEADLINE_S, (client, 0))
        with contextlib.closing(connection), contextlib.suppress(ConnectionError):
            connection.request("GET", path, headers={"Host": name, **headers})
            response = connection.getresponse()
            return (200, response.read().decode(), response.getheader("Cache-Control")) if response.status == 200 else response.status
        return None

    def resolve(self, name):
        return self.cluster.resolve([self.control], name)


def page(text):
    return 200, text, "public, max-age=3600"


class Step:
    """A step of the checklist. A subclass creates the set-up, and `observe` returns what its clients get, which is `expected`
    in the previous release."""

    changes_clients = True  # whether the clients get something else during the hold, until the step is taken
    check_ends = True  # whether the check finds nothing after the step
    is_for_host = False  # whether the check runs on the host instead of the control node
    expected = page("blog /")

    def __init__(self, deployment, text):
        self.deployment = deployment
        check, _, self.action = text.partition(". ")
        self.command, *self.marks = re.findall("`(.*?)`", check)

    def set_up(self):
        pass

    def observe(self):
        return self.deployment.fetch(BLOG)

    def is_served(self):
        observed = self.observe()
        print(f"{type(self).__name__}: {observed}")
        return observed == self.expected

    def run_check(self):
        return self.deployment.run_shell(self.deployment.host if self.is_for_host else self.deployment.control, self.command).stdout

    def applies(self):
        output = self.run_check()
        return all(mark in output for mark in self.marks) and bool(output)

    def find_line(self, word, **placeholders):
        """Returns the step's last code span that has `word`."""
        line = [span for span in re.findall("`(.*?)`", self.action) if word in span][-1]
        return re.sub(r"\b[A-Z_]{4,}\b", lambda placeholder: placeholders[placeholder[0]], line)


class RequestLog(Step):
    changes_clients = False

    def set_up(self):
        self.deployment.proxy.template = self.deployment.proxy.template.replace("access_log off;", "access_log {dir}/access.log;")

    def take(self):
        self.deployment.edit_nginx("http {{", self.find_line("hivemind_request_log"))
        self.deployment.restart(self.deployment.proxy)
        (self.deployment.cluster.dir / self.marks[0]).unlink()


class UndeclaredNames(Step):
    SHOP, PHOTOS, PREVIEW = "shop.example.com", f"photos.{ZONE}", f"pr1.preview.{ZONE}"
    expected = [page("shop /"), page("photos /"), page("preview /api/users"), [PUBLIC_ADDRESS]]

    def set_up(self):
        self.deployment.announce("shop", "--vhost", self.SHOP, "--vhost", f"admin.{ZONE}")
        self.deployment.declare(site(f"admin.{ZONE}", "shop", allow=["private"]))
        self.deployment.announce("photos", "--vhost", self.PHOTOS)
        self.deployment.announce("news")
        self.deployment.announce("news", "--vhost", self.PREVIEW, application="preview")
        self.deployment.declare(site(f"news.{ZONE}", "news", route("/api", allow=["private"])))

    def observe(self):
        fetch = self.deployment.fetch
        return [fetch(self.SHOP), fetch(self.PHOTOS), fetch(self.PREVIEW, "/api/users"), self.deployment.resolve(self.PHOTOS)]

    def applies(self):
        heading, *rows = self.run_check().splitlines()
        names = {re.split("[ /]", row)[0] for row in rows if row[heading.index("RULES FROM"):].startswith(tuple(self.marks))}
        assert names in ({self.SHOP, self.PHOTOS, self.PREVIEW}, set()), rows
        return bool(names)

    def take(self):
        self.deployment.declare(site(self.SHOP, "shop"), site(self.PHOTOS, "photos"), site(f"*.preview.{ZONE}", "previews", allow=[OUTSIDER]))


class PublicProxy(Step):
    REQUESTS = 20  # the notice begins after this many
    expected = {page(f"blog {VISITOR}")}

    def observe(self):
        return {self.deployment.fetch(BLOG, "/client", CDN, **{"X-Forwarded-For": VISITOR}) for _ in range(self.REQUESTS)}

    def take(self):
        self.deployment.edit_nginx("http {{", self.find_line("set_real_ip_from", PEER=CDN))
        self.deployment.restart(self.deployment.proxy)


class Receiver(Backend):
    """Accepts the alerts at /hook, and redirects the others."""

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(200 if self.path == "/hook" else 308)
        self.send_header("Location", "/hook")
        self.end_headers()


class AlertScript(Step):
    changes_clients = False
    expected = 0

    def set_up(self):
        port = self.deployment.cluster.start_application("receiver", "127.0.0.1", handler=Receiver)
        self.file = self.deployment.cluster.dir / "hivemind-alert"
        self.file.write_text(f"exec curl --silent --show-error --fail --max-time 5 --data-binary @- http://127.0.0.1:{port}/$1\n")

    def observe(self, path="hook"):
        return self.deployment.run_shell(self.deployment.host, f"echo '{{}}' | sh {self.file} {path}").returncode

    def take(self):
        assert self.observe("moved") == 0
        self.file.write_text(self.file.read_text().replace("curl", f"curl {self.find_line('--location')}"))
        assert self.observe("moved") != 0


class Scripts(Step):
    check_ends = False
    expected = [0] * 6, ["127.0.0.11", "127.0.0.12"]

    def set_up(self):
        for node in self.deployment.control, self.deployment.host:
            self.deployment.announce("db", node=node)
        self.directory = self.deployment.cluster.dir / "scripts"
        self.directory.mkdir()
        (self.directory / "sites.yaml").write_text(f"sites: [{{name: sql.{ZONE}, service: db, allow: any, exclusive: true}}]\n")
        (self.directory / "nightly.sh").write_text("hivemind site apply scripts/sites.yaml\nhivemind control backup nightly.backup\n"
                                                   "hivemind control backup --force --check nightly.backup\n"
                                                   "hivemind drain db\nhivemind drain\nhivemind undrain\n")

    def observe(self):
        lines = (self.directory / "nightly.sh").read_text().splitlines()
        return [self.deployment.run_shell(self.deployment.control, line).returncode for line in lines], self.deployment.resolve(f"db.{ZONE}")

    def applies(self):
        return all(line in self.run_check() for line in ("exclusive: true", "backup --force", "hivemind undrain"))

    def take(self):
        for file in self.directory.iterdir():
            text = file.read_text().replace(f", {self.find_line('exclusive')}: true", "").replace(f" {self.find_line('force')}", "")
            file.write_text(text.replace("undrain", self.find_line("undrain")))


class RandomPorts(Step):
    is_for_host = True
    PORTS = {"wiki": 32768, "forum": 32769}
    expected = [page("wiki /")[:2] + (None,), page("forum /")[:2] + (None,)]

    def set_up(self):
        for service, port in self.PORTS.items():
            self.deployment.containers.deploy(service, port)
        self.deployment.declare(site(f"wiki.{ZONE}", "wiki", allow=[OFFICE]), site(f"forum.{ZONE}", "forum"), site(f"*.test.{ZONE}", "marker"))

    def fetch_pages(self):
        return [self.deployment.fetch(f"{service}.{ZONE}", client=OFFICE) for service in self.PORTS]

    def await_saved_table(self):
        """A new name in the file shows that the file has all earlier changes."""
        marker = f"{uuid.uuid4()}.test.{ZONE}"
        self.deployment.announce("marker", "--vhost", marker)
        until("nginx has saved its table", lambda: marker.encode() in (self.deployment.proxy.dir / "state/table").read_bytes())

    def observe(self):
        """Boots nginx's machine while the control node is stopped."""
        cluster, control, proxy = self.deployment.cluster, self.deployment.control, self.deployment.proxy
        until("the containers are served", lambda: self.fetch_pages() == self.expected, SETTLE_S)
        self.await_saved_table()
        assert proxy.stop() == control.stop() == 0
        with contextlib.ExitStack() as stack:
            namespaces.override_file(stack, cluster.dir, "/proc/sys/kernel/random/boot_id", f"{uuid.uuid4()}\n")
            proxy.start()
            until("nginx has loaded its table", lambda: self.deployment.fetch(BLOG) == page("blog /"), SETTLE_S)
            pages = self.fetch_pages()
        control.start()
        cluster.await_health()
        return pages

    def applies(self):
        return any(int(port) >= 32768 for port in re.findall(r"^wiki .*:(\d+)", self.run_check(), re.M))

    def take(self):
        containers = self.deployment.containers
        for service in self.PORTS:
            containers.engine.change(service, "die", Status="exited")
            containers.engine.remove(service)
            containers.deploy(service)
        until("the old containers are withdrawn", lambda: not re.search(":3276[89]", self.run_check()), SETTLE_S)


class FileBesideRoute(Step):
    expected = page("blog /api.js"), 403

    def observe(self):
        return self.deployment.fetch(BLOG, "/api.js", Referer=f"http://{BLOG}/"), self.deployment.fetch(BLOG, "/api")

    def take(self):
        self.deployment.add_route(BLOG, self.find_line("prefix", FILE="/api.js", SERVICE="blog"))


class ShutdownTimeout(Step):
    changes_clients = False

    def set_up(self):
        self.deployment.edit_nginx("daemon off;", " worker_shutdown_timeout 1m;")

    def take(self):
        self.deployment.delete_nginx_line(self.marks[0])
        self.deployment.restart(self.deployment.proxy)


class OwnUpstream(Step):
    expected = page("blog /api/users")

    def set_up(self):
        self.deployment.edit_nginx("proxy_pass http://sites; }}\n    }}", "\nupstream tools { hivemind service=blog; }\n"
                                   "server { listen {address}:{http_port}; server_name tools.example.com;\n"
                                   f"location / {{ allow {OUTSIDER}; deny all; proxy_pass http://tools; }} }}")

    def observe(self):
        return self.deployment.fetch("tools.example.com", "/api/users")

    def take(self):
        self.deployment.edit_nginx("server_name tools.example.com;", self.find_line("$hivemind_guards"))
        self.deployment.restart(self.deployment.proxy)


class SentPath(Step):
    expected = page("blog /api/hooks/push"), 403

    def set_up(self):
        self.deployment.edit_nginx("location / {{ if", "", before="location /hooks/ { proxy_pass http://sites/api/hooks/; }\n")

    def observe(self):
        return self.deployment.fetch(BLOG, "/hooks/push"), self.deployment.fetch(BLOG, "/api")

    def take(self):
        self.deployment.add_route(BLOG, self.find_line("prefix", SENT_PREFIX="/api/hooks", SERVICE="blog"))


class CachedSite(Step):
    expected = page("intranet /assets/logo")

    def set_up(self):
        self.deployment.announce("intranet")
        self.deployment.declare(site(INTRANET, "intranet", allow=[CDN, VISITOR]))

    def observe(self):
        return self.deployment.fetch(INTRANET, "/assets/logo", CDN, **{"X-Forwarded-For": VISITOR})

    def take(self):
        self.deployment.add_route(INTRANET, self.find_line("prefix", PREFIX="/assets"))


class ZoneEdit(Step):
    changes_clients = False
    expected = ["127.0.0.12"]

    def set_up(self):
        self.deployment.edit_node(self.deployment.control, f"name: {ZONE}", f"name: {ZONE}, records: ['printer 1h A 10.0.0.25']")
        self.deployment.restart(self.deployment.control)

    def observe(self):
        return self.deployment.resolve(INTRANET)

    def take(self):
        assert self.deployment.resolve(f"printer.{ZONE}") == []
        assert self.deployment.run_shell(self.deployment.control, self.find_line("commit", ZONE=ZONE)).returncode == 0
        until("the edit is served", lambda: self.deployment.resolve(f"printer.{ZONE}") == ["10.0.0.25"])


class PublicResolver(Step):
    expected = dnsquery.NOERROR, 1

    def observe(self):
        reply = dnsquery.lookup((self.deployment.control.address, self.deployment.cluster.dns_port), INTRANET, dnsquery.A, source=OUTSIDER)
        return reply and (reply[0], len(reply[1]))

    def take(self):
        control = self.deployment.control
        line = re.search(r"acl: \{.*", self.run_check())[0].replace("PEER", f"{OUTSIDER}/32").replace("ZONES", ZONE)
        self.deployment.edit_node(control, "dns: {", f"dns: {{filters: [{{{line}}}], ")
        control.signal(signal.SIGHUP)


class StoreRows(Step):
    expected = True

    def set_up(self):
        run_ok(self.deployment.control, "store create", "settings")
        until("the row is saved", lambda: self.deployment.control.cli("store set", "settings", "theme", "color=blue").returncode == 0)

    def observe(self):
        return "blue" in str(self.deployment.fetch("127.0.0.1", "/store/settings/theme", "127.0.0.1", ("127.0.0.1", self.deployment.api_port)))

    def take(self):
        file = self.deployment.host.dir / "tokens"
        file.touch(mode=0o600)
        file.write_text(self.find_line("read") + "\n")
        self.deployment.edit_node(self.deployment.host, "http: {", f"http: {{tokens: {file}, ")
        self.deployment.restart(self.deployment.host)


class ForwardedPort(Step):
    changes_clients = False  # until the upgrade is final
    expected = ["127.0.0.11", "127.0.0.12"]

    def set_up(self):
        self.port, = free_ports(1)
        self.deployment.announce("cache")
        run_ok(self.deployment.control, "announce", "cache", self.port)

    def observe(self):
        return self.deployment.resolve(f"cache.{ZONE}")

    def take(self):
        run_ok(self.deployment.control, "announce", "cache", self.port, *self.marks[0].split())


class InvalidCheckTag(Step):
    changes_clients = False
    is_for_host = True
    expected = ["127.0.0.12"]

    def set_up(self):
        self.port = self.deployment.announce("queue", "--tag", "check=health")

    def observe(self):
        return self.deployment.resolve(f"queue.{ZONE}")

    def take(self):
        run_ok(self.deployment.host, "announce", "queue", self.port, "--tag", "check=/health")


STEPS = {
    "Request log": RequestLog, "Undeclared names and previews": UndeclaredNames, "CDN or public proxy": PublicProxy,
    "Alert script": AlertScript, "Scripts and site files": Scripts, "Containers with random ports": RandomPorts,
    "Files beside a restricted route": FileBesideRoute, "Shutdown timeout": ShutdownTimeout, "Your own upstreams": OwnUpstream,
    "Paths in `proxy_pass`": SentPath, "Cached restricted sites": CachedSite, "Uncommitted zone edits": ZoneEdit,
    "Resolvers with public addresses": PublicResolver, "Store rows without a token": StoreRows, "Forwarded ports": ForwardedPort,
    "Invalid check tags": InvalidCheckTag,
}


def read_steps():
    """Returns the text of each step by its title, in the order of the page."""
    paragraphs = [" ".join(text.split()) for text in (ROOT / "docs/how-to/upgrade-to-3.0.md").read_text().split("\n\n")]
    return dict(re.fullmatch(r"\d+\. \*\*(.*?)\.\*\* Applies if (.*)", text).groups() for text in paragraphs if text[0].isdigit())


def await_clients(steps):
    for step in steps:
        until(f"{type(step).__name__}: the clients get {step.expected}", step.is_served)


def follow(step):
    name = type(step).__name__
    if step.changes_clients:
        until(f"{name}: the upgrade affects the clients", lambda: not step.is_served())
    until(f"{name}: the step applies", step.applies)
    step.take()
    await_clients([step])
    if step.check_ends:
        until(f"{name}: the step no longer applies", lambda: not step.applies())


def test_clients_get_the_same_responses_after_the_checklist():
    texts = read_steps()
    assert texts.keys() == STEPS.keys()
    namespaces.enter()
    pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range").write_text("40000 60999")  # keeps the containers' ports free
    for address in OUTSIDER, CDN:
        subprocess.run(["ip", "addr", "replace", address, "dev", "lo"], check=True)
    with UpgradeCluster() as cluster:
        deployment = Deployment(cluster)
        steps = [STEPS[title](deployment, text) for title, text in texts.items()]
        for step in steps:
            step.set_up()
        deployment.restart(deployment.proxy)
        await_clients(steps)

        machines = deployment.control, deployment.host
        operator = Operator(cluster)
        operator.after_start = deployment.containers.restart_reader
        operator.back_up_and_hold()
        operator.upgrade(*machines)
        for step in steps:
            follow(step)

        # The previous release accepts the remedies, so an operator can also apply them before the upgrade.
        deployment.delete_nginx_line("hivemind_request_log")
        operator.roll_back_during_hold(*machines)
        await_clients(step for step in steps if not isinstance(step, Scripts))

        operator.upgrade(*machines)
        operator.finalize()
        assert cluster.read_feature_levels() == {previous_release.FEATURE_LEVEL + 1}
        await_clients(steps)
