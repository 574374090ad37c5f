"""The packages of `./build.sh deb` in a bare Debian with systemd: they install, an upgrade loses no query,
removal leaves the cluster, and a purge deletes all files. The tarball runs on a machine without any of its
libraries."""

import contextlib
import os
import pathlib
import re
import select
import socket
import struct
import subprocess
import tempfile
import threading
import time
import urllib.request

import pytest

import machine
from cluster import until
from dnsquery import A, NOERROR, lookup
from machine_commands import is_healthy, votes
from paths import ROOT
from recipes import Recipe

# Tests the packages that `./build.sh deb` has made.
pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.machines, pytest.mark.needs("nginx_module")]

DEBS = machine.BUILD / "deb"
RATE = 500  # questions a second
ZONE = "home.test"
# A second node, as the template runs it.
HOST = """key_file: /etc/hivemind/cluster.key
token_file: /etc/hivemind/second.token
name: second
advertise: 10.9.0.1:9620
join: [10.9.0.1]
roles: [host]
"""


class Questions(threading.Thread):
    """Asks at a steady rate from many ports, so that each of the server's sockets gets some, and waits
    for each answer as long as a resolver does."""

    QUERY = b"\x03web" + b"".join(bytes([len(part)]) + part.encode() for part in ZONE.split(".")) + b"\0\0\1\0\1"

    def __init__(self, address):
        super().__init__(daemon=True)  # a failed test does not call end()
        self.sockets = [socket.socket(type=socket.SOCK_DGRAM) for _ in range(64)]
        for sock in self.sockets:
            sock.connect((address, 53))
            sock.setblocking(False)
        self.requests, self.waiting, self.wrong = 0, {}, []
        self.slowest, self.ends = 0, None

    def query(self):
        sock = self.sockets[self.requests % len(self.sockets)]
        number = self.requests // len(self.sockets)
        self.waiting[sock, number] = time.monotonic()
        self.requests += 1
        sock.send(struct.pack("!6H", number, 0x100, 1, 0, 0, 0) + self.QUERY)

    def read(self, sock):
        reply = sock.recv(4096)
        since = self.waiting.pop((sock, reply[0] << 8 | reply[1]))
        self.slowest = max(self.slowest, time.monotonic() - since)
        if reply[3] & 15 or reply[7] != 1:
            self.wrong.append(reply)

    def run(self):
        start = time.monotonic()
        while (now := time.monotonic()) < (self.ends or now + 1) and (self.waiting or not self.ends):
            try:
                while not self.ends and self.requests < (now - start) * RATE:
                    self.query()
                for sock in select.select(self.sockets, [], [], 0.001)[0]:
                    self.read(sock)
            except ConnectionRefusedError as error:
                self.wrong.append(error)

    def end(self):
        self.ends = time.monotonic() + 5
        self.join()
        return (f"{self.requests} questions, {len(self.waiting)} unanswered, {len(self.wrong)} wrong answers, "
                f"the slowest after {self.slowest:.2f} s")


def package(name):
    return next(DEBS.glob(f"{name}_*.deb"))


def install(host, *files):
    return host.run(f"apt-get install -y {' '.join(files)}", timeout=200).stdout


def installed(host):
    output = host.run("dpkg-query -W -f '${Package} ${Installed-Size}\\n'").stdout
    return {line.split()[0]: int(line.split()[1]) for line in output.splitlines()}


def with_version(host, name):
    """The same package with another version: a higher one."""
    host.run(f"cd /root && dpkg-deb -R {name}.deb new && sed -i -E 's/^Version: .*/&+1/; s/-hivemind \\([<=]+ [^)]*/&+1/' new/DEBIAN/control && "
             f"dpkg-deb --root-owner-group -Znone -b new {name}-next.deb && rm -r new")
    return f"/root/{name}-next.deb"


@pytest.fixture(autouse=True)
def require_packages():
    if not DEBS.is_dir():
        pytest.skip("no packages; `./build.sh deb` makes them")


def test_development_package_depends_on_included_headers():
    """The package of every header that an installed header includes is a dependency of libhivemind-dev."""
    def output(*command):
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout

    dependencies = {"libc6-dev", *re.findall(r"[\w.+-]+", output("dpkg-deb", "-f", package("libhivemind-dev"), "Depends"))}
    text = "".join(header.read_text() for header in (ROOT / "core" / "include" / "hivemind").glob("*.h"))
    paths = {f"/usr/include/{name}" for name in re.findall(r"#include <(?!hivemind/)(.*)>", text)}
    owners = {line.split(":")[0] for line in output("dpkg-query", "-S", *filter(os.path.exists, paths)).splitlines()}
    assert owners <= dependencies, owners - dependencies


def test_install_tutorial_works_as_written():
    with Recipe("install") as recipe, machine.Machine("one", "10.9.0.1") as one:
        for name in "hivemind", "libnginx-mod-http-hivemind":
            one.put(package(name), f"/root/{package(name).name}")
        output = one.run("set -e; cd /root\n" + recipe.next("sh"), timeout=200).stdout
        assert one.run("dpkg-query -W -f '${Version}' hivemind").stdout in output.splitlines()[-1], output
        one.run("hivemind init")
        assert "one-nginx" in one.run("hivemind members --all").stdout
        for _ in range(2):  # these commands need the source tree; see test_build_script.py
            assert recipe.next("sh").startswith("./build.sh nginx")


@pytest.mark.exclusive  # a slow machine would lose queries
def test_packages_can_be_installed_upgraded_removed_and_purged():
    with machine.Machine("one", "10.9.0.1") as one:
        names = "hivemind", "libnginx-mod-http-hivemind", "libnginx-mod-stream-hivemind"
        for name in names:
            one.put(package(name), f"/root/{name}.deb")
        before = installed(one)
        install(one, "/root/hivemind.deb")
        new = {name: size for name, size in installed(one).items() if name not in before}
        print(f"{sum(new.values())} KiB are installed: {new}")
        stated_mib = re.search(r"take about (\d+) MiB", (ROOT / "docs/get-started/install.md").read_text())[1]
        assert round(sum(new.values()) / 1024) <= int(stated_mib)
        version = one.run("dpkg-query -W -f '${Version}' hivemind").stdout
        assert version in one.run("hivemind --version").stdout, "debian/changelog has the version of another release"
        assert one.run("systemctl is-enabled hivemind").stdout == "enabled\n"
        assert one.run("systemctl is-active hivemind", check=False).stdout == "inactive\n", "there is no file yet"

        install(one, "nginx", "/root/libnginx-mod-http-hivemind.deb")
        one.run(f"hivemind init --zone {ZONE}")
        assert one.run("find /proc/[0-9]* -maxdepth 0 -user hivemind-nginx").stdout, "nginx's node has its own user"
        one.run("hivemind announce web 8080 --socket /run/hivemind/one.sock")
        one.write("/etc/hivemind/second.yaml", HOST)
        token = one.run("hivemind token create --roles host --socket /run/hivemind/one.sock").stdout
        one.write("/etc/hivemind/second.token", re.search(r"hm1-\w+", token)[0])
        one.run("chown hivemind /etc/hivemind/second.token; chmod 600 /etc/hivemind/second.token")
        one.run("systemctl start hivemind@second")
        until("it is a member", lambda: "second" in one.run("hivemind members --all --socket /run/hivemind/one.sock").stdout)
        one.run("systemctl start hivemind-backup; test -s /var/backups/hivemind/control.backup")  # of the first node
        assert re.search("^host +one second$", one.run("hivemind role list").stdout, re.M)

        install(one, "/root/libnginx-mod-stream-hivemind.deb")
        stream = "/etc/nginx/modules-enabled/90-stream.conf"
        one.write(stream, "stream { upstream web { hivemind service=nginx-sites; } server { listen 81; proxy_pass web; } }\n")
        one.run("systemctl reload nginx")
        through_stream = lambda: one.run("bash -c 'exec 3<>/dev/tcp/127.0.0.1/81; echo ? >&3; grep -q nginx <&3'", check=False).returncode == 0
        until("nginx hands on TCP", through_stream)

        files = [with_version(one, name) for name in names]
        one.run("systemd-run --unit=pager -p Type=exec hivemind events --follow --socket /run/hivemind/one.sock")
        pids = "systemctl show -p MainPID hivemind hivemind@second pager; cat /run/nginx.pid"
        old = set(re.findall(r"\d+", one.run(pids).stdout))
        questions = Questions("10.9.0.1")
        questions.start()
        install(one, *files)
        output = questions.end()
        print(f"upgrade: {output}")
        assert not questions.waiting and not questions.wrong, (output, questions.wrong[:3], one.journal("hivemind"))
        now = set(re.findall(r"\d+", one.run(pids).stdout))
        assert len(now - {"0"}) == 4 and not old & now, ("all four run the new release", old, now)
        one.run("systemctl stop pager")
        until("the new nginx hands on TCP", through_stream)
        one.run(f"rm {stream}")

        # What `init` wrote for nginx goes and comes with the module, also its service. (conf.d is for the second node, too.)
        services = lambda: one.run("hivemind services --socket /run/hivemind/one.sock", check=False).stdout
        one.run("apt-get remove -y libnginx-mod-http-hivemind")
        until("nginx is no service", lambda: "web" in services() and not re.search("nginx-sites +one ", services()))
        install(one, files[1])
        until("nginx is one again", lambda: re.search("nginx-sites +one ", services()))

        # As `join` does for dnsmasq.
        forwards = "/etc/dnsmasq.d/hivemind.conf"
        one.write(forwards, "# Written by `hivemind join` (0).\n# Forwards the cluster zones to the Hivemind DNS server.\n"
                            "server=/home.test/10.9.0.1\n")
        # The one that was first is the whole control plane: it cannot leave, and its cluster waits for it. nginx stays a member.
        one.run("chown hivemind /run/hivemind/one-nginx.sock")  # as systemd does when nginx has made the directory, after a restart
        one.run("mv /usr/bin/hivemind /usr/bin/hivemind.own")
        one.write("/usr/bin/hivemind", '#!/bin/sh\n[ $1 != leave ] || { echo dataset a is on no other machine >&2; exit 1; }\n'
                  'exec hivemind.own "$@"\n')
        one.run("chmod +x /usr/bin/hivemind; systemctl stop hivemind@second; systemctl disable --now hivemind; ! apt-get purge -y hivemind && "
                "mv /usr/bin/hivemind.own /usr/bin/hivemind && systemctl enable hivemind")
        one.run("mkdir -p /var/lib/hivemind/second/store; touch /var/lib/hivemind/second/store/a-1.db; ! apt-get purge -y hivemind")
        one.run("cd /var/lib/hivemind/second; ln -sf /etc/nologin lock; ! /var/lib/dpkg/info/hivemind.prerm remove && test ! -e /etc/nologin")
        one.run("rm -r /var/lib/hivemind/second/store /var/lib/hivemind/second/lock; systemctl start hivemind@second")
        assert "web" in services(), "the package stays while it has the last copy"
        output = one.run("apt-get remove -y hivemind 2>&1").stdout
        assert output.count("left the cluster, committed") == 1 and "stopping node one although" in output, output
        assert "node one is the whole control plane" in output, output
        assert "hivemind\n" not in one.run("cat /proc/[0-9]*/comm", check=False).stdout
        assert not (one.root / forwards[1:]).exists(), "look-ups would wait for the node"
        install(one, files[0])
        until("the node is back", lambda: "web" in services())
        until("dnsmasq would ask it", (one.root / forwards[1:]).exists)
        one.run("systemctl is-enabled hivemind-backup.timer && systemctl is-active hivemind-backup.timer")

        # nginx goes on without the key, without the module, and without what `init` wrote for it.
        one.run("cd /var/lib/nginx; cp -a hivemind hivemind.old; for at in /etc /var/lib; do cp -a $at/hivemind $at/hivemind.old; "
                "cp -a $at/hivemind $at/hivemind.old2; done")  # as by `join --move`
        one.run("apt-get purge -y hivemind")
        one.run("systemctl restart nginx")
        one.run("apt-get purge -y libnginx-mod-http-hivemind libnginx-mod-stream-hivemind")
        one.run("nginx -t && systemctl is-active nginx")
        left = one.run("find /etc /var/lib /run /usr -name '*hivemind*' -not -path '/var/lib/dpkg/*'").stdout
        assert left == "", left
        assert one.run("systemctl --failed --quiet").stdout == ""


def test_init_exempts_its_zone_from_dnssec_validation_until_the_removal():
    with machine.Machine("one", "10.9.0.1") as one:
        one.put(package("hivemind"), "/root/hivemind.deb")
        install(one, "systemd-resolved", "/root/hivemind.deb")
        one.write("/etc/systemd/resolved.conf", "[Resolve]\nDNSSEC=yes\n")
        one.run("systemctl restart systemd-resolved; hivemind init --zone in.example.com")
        assert "10.9.0.1" in one.run("getent hosts one.host.in.example.com").stdout
        assert "DNSSEC=yes" in one.run("resolvectl status").stdout
        one.run("apt-get remove -y hivemind")
        assert one.run("ls /etc/dnssec-trust-anchors.d").stdout.split() == ["hivemind.negative~"]
        one.run("apt-get purge -y hivemind")
        assert not one.run("ls /etc/dnssec-trust-anchors.d").stdout


def test_removal_never_breaks_nginx():
    with machine.Machine("one", "10.9.0.1") as one:
        node, http, stream = names = "hivemind", "libnginx-mod-http-hivemind", "libnginx-mod-stream-hivemind"
        for name in names:
            one.put(package(name), f"/root/{name}.deb")
        install(one, "nginx", *(f"/root/{name}.deb" for name in names))
        one.run(f"hivemind init --zone {ZONE}")
        one.run("mkdir -m 755 /srv/docs && hivemind announce docs 8081 --files /srv/docs")  # the packages disable this block themselves

        def assert_refused(command, file):
            done = one.run(f"{command} 2>&1", check=False, timeout=100)
            assert done.returncode != 0 and f"{file} needs it" in done.stdout, (command, done.stdout)
            one.run("test -s /etc/hivemind/cluster.key && nginx -t")

        # The directive is in a file that the stream block includes.
        block, upstream = "/etc/nginx/modules-enabled/90-stream.conf", "/etc/nginx/streams/db"
        one.write(block, "stream { include streams/*; server { listen 5432; proxy_pass db; } }\n")
        one.write(upstream, "upstream db {\n    'hivemind'\n        service=db;\n}\n")
        for command in (f"apt-get remove -y {stream}", f"apt-get remove -y {http}", f"apt-get purge -y {node}", f"dpkg --purge {node}",
                        f"apt-get purge -y {node} {http}"):
            assert_refused(command, upstream)
            one.run("hivemind status && test -e /usr/lib/nginx/modules/ngx_stream_hivemind.so")
        node_file = "/etc/nginx/modules-enabled/80-hivemind.conf"
        one.run(f"cp {node_file} /root/saved; cat {block} >>{node_file}; rm {block}")
        assert_refused(f"dpkg --remove {stream}", upstream)
        one.run(f"cp /root/saved {node_file}")  # nginx no longer reads the upstream's file

        site = "/etc/nginx/sites-enabled/own"
        for text in "hivemind_status;", "return 200 ${hivemind_vhost};", "proxy_pass http://hivemind_sites;":
            one.write(site, f"server {{ listen 81; location / {{ {text} }} }}\n")
            assert_refused(f"dpkg --remove {stream} {http}", site)
        assert stream not in one.run("dpkg-query -W -f '${db:Status-Status} ${Package}\\n' | grep ^installed").stdout

        # A removal keeps the key, so only the later purge is refused.
        one.run(f"apt-get remove -y {node}", timeout=100)
        assert_refused(f"apt-get purge -y {node}", site)

        one.write(site, "# hivemind_status;\nmap $host $hivemind_own { default hivemind; }\n"
                        "server { listen 81; server_name hivemind; return 200 '; hivemind $hivemind_own'; }\n")
        one.run(f"apt-get purge -y {node} {http} && systemctl restart nginx", timeout=100)
        assert "hivemind-files" not in one.run("ls /etc/nginx/conf.d").stdout


def make_repository(directory, suffix):
    """An apt repository as `./build.sh deb` leaves it, of packages whose version ends so."""
    directory.mkdir(parents=True, exist_ok=True)
    for old in directory.glob("*.deb"):
        old.unlink()
    for name in ("hivemind", "libnginx-mod-http-hivemind"):
        with tempfile.TemporaryDirectory() as files:
            run("dpkg-deb", "-R", package(name), f"{files}/new")
            control = pathlib.Path(files, "new/DEBIAN/control")
            control.write_text(re.sub("(?m)^(Version: .*)", rf"\1{suffix}", control.read_text()))
            run("dpkg-deb", "--root-owner-group", "-Znone", "-b", f"{files}/new", directory)
    run(ROOT / "debian" / "repository.sh", directory)


def run(*command):
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


@pytest.mark.exclusive  # a slow machine would lose queries
def test_a_rolling_package_upgrade_keeps_serving():
    """The recipes for packages and for a new release, on three machines that serve all the while."""
    with contextlib.ExitStack() as stack:
        os.environ["XDG_DATA_HOME"] = stack.enter_context(tempfile.TemporaryDirectory())
        recipe = stack.enter_context(Recipe("rolling-upgrade"))
        packages = stack.enter_context(Recipe("apt-repository"))
        hosts = [stack.enter_context(machine.Machine(f"m{n}", f"10.9.0.{n}")) for n in (1, 2, 3)]
        install(hosts[0], "nginx")
        make_repository(hosts[0].root / "srv/packages", "")
        packages.run(hosts[0])
        for host in hosts:  # Debian itself is not there, and refuses at once; what was known of it stays
            host.write("/etc/apt/apt.conf.d/90test", f'Acquire::http::Proxy "http://{machine.GATEWAY}:9/";\n'
                       f'Acquire::http::Proxy::{hosts[0].address} "DIRECT";\nAcquire::Retries "0";\n')
        packages.run(*hosts)
        hosts[0].run(f"hivemind init --zone {ZONE}")
        for host in hosts[1:]:
            host.run("hivemind join " + hosts[0].run("hivemind token create").stdout)
        hosts[1].run("hivemind announce web 8080")
        until("three vote", lambda: votes(hosts[0]) == 3)
        recipe.run(hosts[0])  # the backup
        recipe.run(hosts[0])  # the hold

        make_repository(hosts[0].root / "srv/packages", "+1")
        with urllib.request.urlopen(f"http://{hosts[0].address}:8081/hivemind.sources", timeout=20) as sources:
            assert f"URIs: http://{hosts[0].address}:8081/\n" in sources.read().decode(), "a new release keeps its address"
        questions = Questions(hosts[0].address)
        questions.start()
        upgrade = recipe.next("sh")
        for host in (hosts[2], hosts[0], hosts[1]):
            print(host.run(f"set -e\n{upgrade}", timeout=200).stdout[-300:])
            until("it is healthy", lambda host=host: is_healthy(host))
            assert "+1" in host.run("dpkg-query -W hivemind").stdout
        output = questions.end()
        assert not questions.waiting and not questions.wrong, (output, questions.wrong[:3])
        recipe.run(hosts[0])  # doctor
        assert "upgrade_hold" in hosts[0].run("hivemind status").stdout
        recipe.run(hosts[0])  # the end of the hold
        until("the hold has ended", lambda: "upgrade_hold" not in hosts[0].run("hivemind status").stdout)


def test_the_tarball_installs_on_a_bare_machine():
    files = list(machine.BUILD.glob("hivemind-*.tar.gz"))
    if not files:
        pytest.skip("no tarball; `./build.sh tarball` makes it")
    with machine.Machine("bare", "10.9.0.3") as bare:
        bare.put(files[0], "/root/hivemind.tar.gz")
        bare.run("tar -C /usr/local --strip-components=1 -xzf /root/hivemind.tar.gz && systemctl daemon-reload")
        assert "libuv" not in bare.run("dpkg-query -W").stdout
        print(bare.run(f"hivemind init --zone {ZONE}").stdout)
        bare.run("hivemind announce web 8080")
        code, records = lookup((bare.address, 53), f"web.{ZONE}", A)
        assert code == NOERROR and [data for _, _, data in records] == [socket.inet_aton(bare.address)]
        assert ZONE in bare.run("hivemind dns zones").stdout, "a command of a role"
        bare.run(f"hivemind dns add {ZONE} mail 60 MX '10 web'")
        assert "NLnet" in bare.run("cat /usr/local/share/doc/hivemind/licenses/libldns").stdout
        assert "OpenSSL" in bare.run("cat /usr/local/share/doc/hivemind/licenses/libssl").stdout
        # A host name by /etc/hosts, through the libc that is in the program.
        bare.write("/etc/hivemind/second.yaml", re.sub("token_file.*\n", "", HOST).replace("10.9.0.1]", "bare]").replace("10.9.0.1", bare.address))
        bare.run("systemctl start hivemind@second")
        bare.write("/root/other.yaml", "key_file: /k\nroles: [host]\nmodules: [/root/other.so]\nmiddlewares: [other]\n")
        bare.write("/root/other.so", "")
        output = bare.run("hivemind check-config --modules /root/other.yaml", check=False).stderr
        assert "this is the static hivemind, which has its modules in it and loads no others" in output, output
