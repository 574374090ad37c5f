"""The guide "Keep a cluster in Git", and the blocks of the previous release during an upgrade and a rollback, with the real packages."""

import concurrent.futures
import contextlib
import http.client
import re
import socket

import pytest

import machine
import previous_release
from cluster import until
from machine_commands import votes
from manual_blocks import read_blocks
from packaged_machines import PACKAGES, SETTLE_S, add_repository, install, read_status, run_block
from tutorial_load import TUTORIAL, Client

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.machines, pytest.mark.needs("nginx_module")]

GUIDE, UPGRADE = "how-to/cluster-in-git.md", "how-to/rolling-upgrade.md"
APPLICATION_UNIT = """[Service]
ExecStart=/usr/sbin/nginx -c /srv/api.conf -g 'daemon off;'
"""
APPLICATION = "pid /run/api.pid; events { } http { access_log off; server { listen 127.0.0.1:3000; return 200 api; } }\n"
SNAPSHOT = """stat -c '%n %i %y' /etc/hivemind/conf.d/* /etc/nginx/conf.d/*
    systemctl show -P MainPID hivemind
    cat /proc/$(cat /run/nginx.pid)/task/*/children | tr ' ' '\\n' | while read -r pid; do grep -aq 'nginx: hivemind' /proc/$pid/cmdline && echo $pid; done
    true"""


@pytest.fixture(autouse=True)
def require_packages():
    if not PACKAGES.is_dir():
        pytest.skip("no packages; `./build.sh deb` makes them")


def deploy_applications(host):
    host.write("/srv/app/current/index.html", "app")
    host.write("/srv/api.conf", APPLICATION)
    host.write("/etc/systemd/system/api.service", APPLICATION_UNIT)
    host.run("systemctl start api")


def fetch(host, site, path="/"):
    """Returns the body for status 200, else the status or the name of the error."""
    try:
        with contextlib.closing(http.client.HTTPConnection(host.address, 80, 5)) as connection:
            connection.request("GET", path, headers={"Host": f"{site}.corp.internal"})
            response = connection.getresponse()
            return response.read().decode() if response.status == 200 else response.status
    except (OSError, http.client.HTTPException) as error:
        return type(error).__name__


def await_sites(host):
    until(f"{host.name} serves the sites", lambda: (fetch(host, "app", "/users/1"), fetch(host, "app", "/api/")) == ("app", "api"), SETTLE_S)


def await_check_command(host):
    until("the check command of a relay passes", lambda: " passing " in host.run("hivemind services tool", check=False).stdout, SETTLE_S)


def create_cluster(hosts):
    (bootstrap,), (join,) = read_blocks(TUTORIAL, "Step 1: Bootstrap the cluster"), read_blocks(TUTORIAL, "Step 2: Join the other machines")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda host: install(host, PACKAGES, "/srv/packages"), hosts))
    tokens = re.findall(r"hm1-\S+", run_block(bootstrap, hosts[0]))[-2:]
    for host, token in zip(hosts[1:], tokens):
        run_block(f"token='{token}'\n{join}", host)
    until("three nodes vote", lambda: votes(hosts[0]) == 3, SETTLE_S)


def test_the_directory_of_the_guide_is_applied_twice():
    (copy,), (apply_machine,), (apply_cluster,) = (read_blocks(GUIDE, heading) for heading in (
        "Step 1: Create the directory", "Step 2: Apply the services", "Step 3: Apply the cluster's settings"))
    with contextlib.ExitStack() as stack:
        hosts = [stack.enter_context(machine.Machine(f"srv-{number}", f"10.9.0.{number}")) for number in (1, 2, 3)]
        first = hosts[0]
        stack.enter_context(socket.create_server((machine.GATEWAY, 8096), backlog=4096))  # the appliance
        create_cluster(hosts)

        def apply_directory():
            run_block(apply_machine, *hosts)
            run_block(apply_cluster, first)

        def take_snapshot():
            return [host.run(SNAPSHOT).stdout for host in hosts], first.run(
                "set -e; hivemind site export; hivemind dns list corp.internal; hivemind https root; hivemind events | grep -E 'declared|MX|mail'").stdout

        for host in hosts:
            deploy_applications(host)
            # The test machines install no documentation.
            host.run("dpkg-deb --fsys-tarfile /srv/packages/hivemind_*.deb | tar -x -C / ./usr/share/doc/hivemind/conf.examples")
            run_block(copy, host)
            host.run(rf"cd /root/cluster && sed -i 's/10\.0\.0\.50/{machine.GATEWAY}/; s/10\.0\.0\./10.9.0./' *.sh *.zone conf.d/*")
        apply_directory()
        for host in hosts:
            await_sites(host)
        until("each machine has every service", lambda: len(re.findall("^(app|api|films) .* passing ", first.run("hivemind services").stdout, re.M)) == 9, SETTLE_S)
        until("the former name redirects", lambda: fetch(first, "portal") == 308, SETTLE_S)
        before = take_snapshot()
        apply_directory()
        assert take_snapshot() == before

        first.run("echo 'services: [{name: typo}]' >/root/cluster/conf.d/typo.yaml")
        refused = first.run(f"cd; {apply_machine}", check=False)
        assert refused.returncode == 2 and "git-typo.yaml:1:" in refused.stderr and take_snapshot() == before, refused
        # A full disk leaves the installed files whole. The script's trial copy is on another file system.
        filled = first.run(f"""cd; rm cluster/conf.d/typo.yaml; cp -a /etc/hivemind/conf.d saved; unshare --mount sh -ec '
            mount -t tmpfs -o size=64k,mode=755 none /etc/hivemind/conf.d; cp -a saved/. /etc/hivemind/conf.d
            cat /dev/zero >/etc/hivemind/conf.d/filler || true
            yes "# a comment" | head -1000 >>cluster/conf.d/services.yaml
            {apply_machine.strip()} || cmp saved/git-services.yaml /etc/hivemind/conf.d/git-services.yaml'""")
        assert "git-services.yaml.new" in filled.stderr, filled
        for host in hosts:
            host.run("cd /root/cluster && rm -f conf.d/typo.yaml && sed -i '/name: api/d' conf.d/services.yaml && sed -i '/routes:/d' sites.yaml")
        apply_directory()
        assert "api" not in first.run("hivemind services").stdout
        for host in hosts:
            assert "8082" not in host.run("ls /etc/nginx/conf.d; ss -ltn").stdout and fetch(host, "app", "/api/") == "app"

        # The unit derives the blocks at a reload and at a start, and tells the runner of check commands.
        entry = "services: [{name: more, port: %d, files: /srv/app/current, check: {command: 'test %d', interval: 200ms}}]"
        for port, command in (8083, "systemctl reload hivemind"), (8084, "hivemind reload"), (8085, "systemctl restart hivemind"):
            first.write("/etc/hivemind/conf.d/more.yaml", entry % (port, port))
            first.run(command)
            until(f"port {port} is served", lambda: re.search(f":{port} .* passing ", first.run("hivemind services more", check=False).stdout), SETTLE_S)
        first.run("hivemind reload")
        assert re.findall("808[345]", first.run("ls /etc/nginx/conf.d").stdout) == ["8085"]


def test_blocks_of_the_previous_release_survive_an_upgrade_and_its_rollback():
    (hold,), (upgrade,), (downgrade,) = (read_blocks(UPGRADE, heading) for heading in (
        "Step 2: Hold the feature level", "Step 3: Upgrade one machine", "Before the new feature level is committed"))
    packages = previous_release.build_packages()
    with machine.Machine("srv-1", "10.9.0.1") as host:
        install(host, packages, "/root/old-packages")
        add_repository(host)
        deploy_applications(host)
        host.run("""set -e; hivemind init --zone corp.internal
            hivemind announce app 8081 --files /srv/app/current --spa
            hivemind announce api 8082 --to 127.0.0.1:3000 --check /health
            hivemind announce tool 8084 --to 127.0.0.1:3000 --check true""", timeout=120)
        host.run("hivemind site apply -", text="sites: [{name: app.corp.internal, service: app, allow: any, routes: [{prefix: /api, service: api}]}]")
        await_sites(host)
        read_files = "cat /etc/nginx/conf.d/hivemind-files-* /etc/hivemind/conf.d/announced-*"
        files = host.run(read_files).stdout

        def request(number):
            path, page = ("/api/", "api") if number % 2 else ("/", "app")
            response = fetch(host, "app", path)
            return None if response == page else response

        client = Client(request)
        client.start()
        try:
            run_block(hold, host)
            run_block(upgrade, host)
            assert read_status(host)["release"] != previous_release.VERSION
            host.run("systemctl reload hivemind")
            assert host.run(read_files).stdout == files
            await_check_command(host)
            report = host.run("hivemind doctor").stdout
            assert "hivemind announce app 8081 --files /srv/app/current --spa" in report and "--to 127.0.0.1:3000 --check true" in report, report
            host.run("hivemind announce docs 8083 --files /srv/app/current && hivemind withdraw docs")
            run_block(downgrade, host)
            assert read_status(host)["release"] == previous_release.VERSION and host.run(read_files).stdout == files
            await_sites(host)
        finally:
            client.stopping.set()
            client.join()
        assert client.count and not client.failures, client.summarize()

        run_block(upgrade, host)
        await_check_command(host)
        for command in re.findall("run as root: (.*)", host.run("hivemind doctor").stdout):
            host.run(command)
        assert host.run("grep -l '^#config' /etc/nginx/conf.d/hivemind-files-* | wc -l").stdout == "3\n"
        await_sites(host)
        await_check_command(host)
