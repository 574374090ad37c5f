"""Containers in Debian's Docker and Podman are announced automatically, and no request fails during a rolling
restart. Neither engine is installed: both run in the test's namespaces."""

import concurrent.futures
import contextlib
import http.client
import os
import pathlib
import re
import subprocess
import tarfile
import threading

import pytest

import namespaces
from cluster import BUILD, Cluster, until
from container_reader import reader, services
from nginx_program import nginx_command
from paths import ROOT
from real_servers import DIRECTORY, START_DEADLINE_S, gunicorn_command
from recipes import PODMAN, UNPACKED, unpack
from site_file import apply, site

pytestmark = [
    pytest.mark.full,
    pytest.mark.plain,
    pytest.mark.namespaces("net", "pid"),
    pytest.mark.downloads(function=lambda _tests: unpack_packages()),
    pytest.mark.needs("nginx_module", "machines"),
]

GUIDE = (ROOT / "docs/how-to/containers.md").read_text()
TABLES = ("iptables", "libip6tc2")  # by which both lead published ports into containers
PACKAGES = {"docker": ("docker.io", "containerd", "runc", *TABLES),
            "podman": ("podman", "conmon", "crun", "containernetworking-plugins", "golang-github-containers-common",
                       "golang-github-containers-image", "libgpgme11", "libassuan0", "libsubid4", "libyajl2", *TABLES)}
# Podman's default network stack, which has a DNS server for user-defined networks.
PODMAN_WITH_DNS = ("netavark", "aardvark-dns", *PACKAGES["podman"])
DAEMONS = {"docker": ["dockerd"], "podman": ["podman", "system", "service", "--time=0"]}
SOCKETS = {"docker": "/run/docker.sock", "podman": "/run/podman/podman.sock"}
ADDRESS = "10.9.0.1"
SITE = "shop.corp.internal"
RESOLVER = "10.9.0.2"  # for outside names
OUTSIDE_NAMES = ("--host-record=outside.example,192.0.2.1", "--local=/#/")
DNS_OPTIONS = re.search(r"`(--dns .*?)`", GUIDE)[1].replace("10.0.0.11", ADDRESS).replace("10.0.0.1", RESOLVER).split()
SETTINGS = f"control: {{bootstrap: true}}\ndns: {{listen: [{ADDRESS}], zones: [{{name: corp.internal}}]}}\n"
# At the stop signal it takes no new requests, and finishes those that it has.
APPLICATION = """
import http.server, os, signal, threading
class Application(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(os.uname().nodename.encode())
server = http.server.ThreadingHTTPServer(("", 80), Application)
server.daemon_threads = False
signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=server.shutdown).start())
server.serve_forever()
server.server_close()
"""
NGINX = """load_module {module};
pid {dir}/nginx.pid;
events {{ }}
hivemind {{ key_file {key}; token_file {dir}/nginx.token; join {address}:9610; listen {address}:9611; state {dir}/nginx; }}
http {{
    access_log off;
    upstream sites {{ hivemind vhost=$host; }}
    server {{ listen {address}:80; location / {{ proxy_pass http://sites; proxy_set_header Host $host; }} }}
}}
"""


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, (command, done.stderr)


@contextlib.contextmanager
def daemon(directory, *command):
    with open(directory / "daemons.log", "a", encoding="utf-8") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log)
    try:
        yield
    finally:
        process.terminate()
        process.wait()


def unpack_engine(stack, name, packages, directory):
    """The engine's files appear where they belong, for this test alone. What it writes is in memory."""
    def mount(kind, folder, *options):
        run("mount", "-t", kind, "none", folder, *options)
        stack.callback(run, "umount", "-l", folder)
    for folder in "/etc", "/usr":
        for part in "changes", "work":
            (directory / f"{part}{folder}").mkdir(parents=True)
        mount("overlay", folder, "-o", f"lowerdir={UNPACKED}/{packages[0]}{folder}:{folder},"
              f"upperdir={directory}/changes{folder},workdir={directory}/work{folder}")
    for folder in "/run", "/var/lib":
        mount("tmpfs", folder)
    os.mkdir("/var/lib/nginx")
    os.environ["PATH"] += ":/usr/sbin:/usr/bin"
    for program in "iptables", "ip6tables":
        os.symlink("xtables-nft-multi", f"/usr/sbin/{program}")
    if name == "podman":
        mount("cgroup2", "/sys/fs/cgroup")
        for file, text in PODMAN.items():
            pathlib.Path("/etc/containers", file).write_text(text, encoding="utf-8")


def make_image(name, directory):
    """All its programs are those of this machine."""
    with tarfile.open(directory / "image.tar", "w") as image:
        for link in "bin", "lib", "lib64":
            entry = tarfile.TarInfo(link)
            entry.type, entry.linkname = tarfile.SYMTYPE, f"usr/{link}"
            image.addfile(entry)
    run(name, "import", directory / "image.tar", "empty")


def unpack_packages():
    for packages in *PACKAGES.values(), PODMAN_WITH_DNS:
        unpack(*packages)


@contextlib.contextmanager
def machine(name, packages=None):
    """A machine with this engine, a node, nginx and the reader of labels; the node."""
    packages = packages or PACKAGES[name]
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        net = namespaces.Net(0)
        stack.callback(net.close)
        net.add(f"{ADDRESS}/24")
        net.add(f"{RESOLVER}/24")
        unpack_engine(stack, name, packages, cluster.dir)
        stack.enter_context(daemon(cluster.dir, *DAEMONS[name]))
        until("the engine answers", lambda: os.path.exists(SOCKETS[name]))
        make_image(name, cluster.dir)
        node = cluster.add("web-1", 9610, "control, dns, host", SETTINGS, host=ADDRESS).start()
        until("it is healthy", node.is_healthy)
        cluster.dir.chmod(0o755)
        (cluster.dir / "nginx.conf").write_text(NGINX.format(
            module=BUILD / "nginx" / "ngx_hivemind.so", dir=cluster.dir, key=cluster.key, address=ADDRESS))
        stack.enter_context(daemon(cluster.dir, *nginx_command("stderr", "-c", cluster.dir / "nginx.conf", "-g", "daemon off; error_log stderr;")))
        stack.enter_context(reader(cluster, node, SOCKETS[name]))
        yield node


def fetch_site():
    """Status, and the container that answered."""
    connection = http.client.HTTPConnection(ADDRESS, 80, timeout=10)
    # nginx then closes first, so a long load does not use up the client's ports.
    connection.request("GET", "/", headers={"Host": SITE, "Connection": "close"})
    reply = connection.getresponse()
    return reply.status, reply.read().decode()


@contextlib.contextmanager
def load():
    """Sends requests all the while, of which none may fail."""
    is_over, answers = threading.Event(), []

    def go_on():
        while not is_over.is_set():
            answers.append(fetch_site())
    with concurrent.futures.ThreadPoolExecutor() as pool:
        clients = [pool.submit(go_on) for _ in range(3)]
        try:
            yield
        finally:
            is_over.set()
        for client in clients:
            client.result()
    failed = [answer for answer in answers if answer[0] != 200]
    assert not failed, f"{len(failed)} of {len(answers)} failed: {failed[:3]}"


def check_engine(name):
    shops = {"shop-1", "shop-2"}
    with machine(name) as node:
        for shop in shops:
            run(name, "run", "-d", "--name", shop, "--hostname", shop, "-v", "/usr:/usr:ro", "-p", f"{ADDRESS}::80", "--label", f"hivemind=shop --vhost {SITE}",
                "--health-cmd", "/usr/bin/test ! -e /ill", "--health-interval", "1s", "--health-retries", "1", "empty", "/usr/bin/python3", "-c",
                APPLICATION)

        def serve(wanted):
            """As soon as the engine has looked how they are; Podman leaves the times to systemd, which is not here."""
            if name == "podman":
                for shop in shops:
                    subprocess.run([name, "healthcheck", "run", shop], capture_output=True, check=False)
            return list(services(node).values()).count("served") == len(wanted) and {fetch_site()[1] for _ in range(8)} == wanted
        until("both are served", lambda: serve(shops))
        with load():
            for shop in shops:
                run(name, "restart", shop)
                until("both are served again", lambda: serve(shops))
            run(name, "exec", "shop-1", "/usr/bin/touch", "/ill")
            until("an ill one is left out", lambda: serve({"shop-2"}))


@pytest.mark.needs("gunicorn", "django-admin")
def test_a_django_container_is_updated_after_its_site_is_declared():
    """Django accepts only the name of the site, also from a health check."""
    published_label = re.search(r"labels: {hivemind: (shop --vhost .*)}", GUIDE)[1] + " --check /health"
    declared_label = re.search(r'labels: {hivemind: "(.*)"}', GUIDE)[1]

    def start_container(name, label):
        run("docker", "run", "-d", "--name", name, "-v", "/usr:/usr:ro", "-v", f"{DIRECTORY}:/app:ro", "-p", f"{ADDRESS}::80",
            "-e", f"ALLOWED_HOST={SITE}", "-e", f"INSTANCE={name}", "--tmpfs", "/tmp", "--label", f"hivemind={label}",
            "empty", *gunicorn_command(80, "/app"))
        until(f"{name} answers", lambda: any(name in fetch_site()[1] for _ in range(4)), START_DEADLINE_S)

    with machine("docker") as node:
        until("nginx has joined", lambda: len(node.members()) == 2)
        start_container("shop-1", published_label)
        with load():
            apply(node, site(SITE, "shop"))
            start_container("shop-2", declared_label)
            run("docker", "stop", "shop-1")
            run("docker", "rm", "shop-1")
            until("only the new container is registered", lambda: list(services(node).values()) == ["served"])
        assert node.json("services", "shop")[0]["health"] == "passing"


@pytest.mark.slow
def test_docker_containers_are_announced():
    check_engine("docker")


def run_dnsmasq(node, address, *options):
    return daemon(node.dir, "/usr/sbin/dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--pid-file=", "--no-resolv",
                  "--no-hosts", "--bind-interfaces", f"--listen-address={address}", *options)


def check_name_resolution(engine, network, options):
    """A container on this network must resolve a cluster name and an outside name."""
    def resolve(name):
        return subprocess.run([engine, "run", "--rm", "--network", network, *options, "-v", "/usr:/usr:ro",
                               "empty", "/usr/bin/getent", "hosts", name], capture_output=True, text=True, check=False).stdout.split()[:1]
    for name, address in ("web-1.host.corp.internal", ADDRESS), ("outside.example", "192.0.2.1"):
        until(f"{name} resolves on {network}", lambda name=name, address=address: resolve(name) == [address])


def test_containers_resolve_cluster_names():
    """With the DNS servers of docs/how-to/containers.md, on the default bridge and on a network like Compose's."""
    with machine("docker") as node, run_dnsmasq(node, RESOLVER, *OUTSIDE_NAMES):
        run("docker", "network", "create", "corp_default")
        for network in "bridge", "corp_default":
            check_name_resolution("docker", network, DNS_OPTIONS)


def test_podman_containers_resolve_cluster_names():
    """The default network uses the DNS servers of docs/how-to/containers.md. A network like Compose's uses the machine's
    resolver."""
    with machine("podman", PODMAN_WITH_DNS) as node, run_dnsmasq(node, RESOLVER, *OUTSIDE_NAMES):
        check_name_resolution("podman", "podman", DNS_OPTIONS)
        run("podman", "network", "create", "corp_default")
        resolver_file = pathlib.Path("/etc/resolv.conf")
        resolver_file.unlink(missing_ok=True)  # /etc is an overlay, but a link could point to a file of the real machine
        resolver_file.write_text("nameserver 127.0.0.1\n", encoding="ascii")
        with run_dnsmasq(node, "127.0.0.1", f"--server=/corp.internal/{ADDRESS}", f"--server={RESOLVER}"):
            check_name_resolution("podman", "corp_default", [])


def test_podman_containers_are_announced():
    check_engine("podman")
