"""Runs the commands of the pages on upgrade, rollback, restore and key rotation as the pages print them, on machines with
systemd. Only placeholders are replaced. The packages are those of `./build.sh deb` and of the previous release."""

import contextlib
import http.client
import json
import re
import subprocess
import textwrap

import pytest

import machine
import previous_release
from cluster import until
from dnsquery import A, NOERROR, lookup
from paths import ROOT

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.machines, pytest.mark.needs("nginx_module")]

PACKAGES = machine.BUILD / "deb"
UPGRADE, RESTORE, ROTATION = "how-to/rolling-upgrade.md", "how-to/backup-and-restore.md", "security/rotate-cluster-key.md"
ZONE = "home.arpa"
NGINX_SITES = "/etc/nginx/conf.d/hivemind.conf"
COMMAND_S = 300
SETTLE_S = 90


@pytest.fixture(name="boot")
def boot_fixture():
    """Provides a function that boots the machine srv-NUMBER."""
    if not PACKAGES.is_dir():
        pytest.skip("no packages; `./build.sh deb` makes them")
    with contextlib.ExitStack() as stack:
        yield lambda number: stack.enter_context(machine.Machine(f"srv-{number}", f"10.9.0.{number}"))


# ---- the manual ----

def read_blocks(page, heading):
    """Returns the code blocks below a heading. A test unpacks the list, and so fails if the section gains a block."""
    text = (ROOT / "docs" / page).read_text(encoding="utf-8")
    section = re.search(rf"^(#+) {re.escape(heading)}\n(.*?)(?=^(?!\1#)#+ |\Z)", text, re.M | re.S)[2]
    blocks = []
    in_list = False
    for paragraph in section.strip("\n").split("\n\n"):
        if fenced := re.fullmatch(r" *```sh\n(.*)\n *```", paragraph, re.S):
            blocks.append(fenced[1])
        elif paragraph.startswith(" " * (8 if in_list else 4)):
            blocks.append(paragraph)
        elif not paragraph.startswith(" "):
            in_list = bool(re.match(r"\d+\. |- ", paragraph))
    return [textwrap.dedent(block) for block in blocks]


def run_block(block, *hosts, text=None):
    """Runs the block on each machine in turn, and returns the output of the last machine."""
    for host in hosts:
        script = re.sub(r"\bNAME\b", host.name, block)
        done = host.run(f"set -e\ncd\n{script}", timeout=COMMAND_S, text=text)
        print(f"{host.name}# {script}\n{done.stdout}{done.stderr}", flush=True)
    return done.stdout


# ---- the cluster ----

def install(host, packages, directory):
    host.put(packages, directory)
    host.run(f"cd {directory} && apt-get install -y nginx ./hivemind_*.deb ./libnginx-mod-http-hivemind_*.deb", timeout=COMMAND_S)


def start_application(host):
    host.write("/etc/nginx/conf.d/application.conf", "server { listen 8080; return 200 shop; }\n")
    host.run("systemctl reload nginx")


def create_cluster(controls, workers):
    """Each machine serves a site with its own name. The cluster also has a static record and a dataset."""
    first = controls[0]
    first.run("hivemind init && hivemind role add store", timeout=COMMAND_S)
    for host in controls[1:] + workers:
        roles = "control,dns,host,nginx" if host in controls else "dns,host,nginx"
        host.run("hivemind join " + first.run(f"hivemind token create --roles {roles}").stdout, timeout=COMMAND_S)
    for host in controls + workers:
        start_application(host)
        host.run(f"hivemind announce shop-{host.name} 8080 --check / --vhost www-{host.name}.{ZONE}")
    first.run(f"hivemind dns add {ZONE} mail 1h A 192.0.2.25")
    create_dataset(first, "orders")
    await_cluster(controls, workers)


def create_dataset(host, name):
    host.run(f"hivemind store create {name} && hivemind store set {name} first item=teapot")


def await_dataset(host, name):
    until(f"dataset {name} has its row", lambda: "teapot" in host.run(f"hivemind store list {name}", check=False).stdout, SETTLE_S)


def resolves(host, name):
    reply = lookup((host.address, 53), f"{name}.{ZONE}", A)
    return bool(reply and reply[0] == NOERROR and reply[1])


def proxies(host, name):
    with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection(host.address, timeout=5)) as connection:
        connection.request("GET", "/", headers={"Host": f"{name}.{ZONE}"})
        return connection.getresponse().read() == b"shop"
    return False


def read_status(host, suffix=""):
    """Returns the details of the daemon or, with the suffix -nginx, of the nginx node. Waits until the node is healthy."""
    command = f"hivemind status --all --format json --socket /run/hivemind/{host.name}{suffix}.sock"
    until(f"{host.name}{suffix} is healthy", lambda: host.run(command, check=False).returncode == 0, SETTLE_S)
    return json.loads(host.run(command, check=False).stdout)["details"]


def read_releases(*hosts):
    return {read_status(host, suffix)["release"] for host in hosts for suffix in ("", "-nginx")}


def read_epochs(*hosts):
    return {read_status(host, suffix)["epoch"] for host in hosts for suffix in ("", "-nginx")}


def count_voters(host):
    return host.run("hivemind control status", check=False).stdout.count(" yes ")


def await_cluster(controls, workers):
    """Waits until all nodes follow one control plane, and serve what create_cluster() has registered."""
    hosts = controls + workers
    until("all control nodes vote", lambda: count_voters(controls[0]) == len(controls), SETTLE_S)
    until("all nodes have one epoch", lambda: len(read_epochs(*hosts)) == 1, SETTLE_S)
    for host in hosts:
        until(f"{host.name} has the record", lambda: resolves(host, "mail"), SETTLE_S)
        for other in hosts:
            until(f"{host.name} serves the site of {other.name}",
                  lambda: resolves(host, f"shop-{other.name}") and proxies(host, f"www-{other.name}"), SETTLE_S)
    await_dataset(controls[0], "orders")


# ---- upgrade and rollback ----

def add_repository(host):
    """Debian's own repository is unreachable, and APT keeps its lists."""
    host.put(PACKAGES, "/srv/packages")
    index = subprocess.run(["dpkg-scanpackages", "."], cwd=PACKAGES, capture_output=True, text=True, check=True).stdout
    host.run("rm -f /srv/packages/InRelease")
    host.write("/srv/packages/Packages", index)
    host.write("/etc/apt/sources.list.d/hivemind.list", "deb [trusted=yes] file:/srv/packages ./\n")
    host.write("/etc/apt/apt.conf.d/90test", f'Acquire::http::Proxy "http://{machine.GATEWAY}:9/";\nAcquire::Retries "0";\n')


def list_packages(host):
    return host.run("dpkg -l '*hivemind*' | awk '/^ii/ { print $2, $3 }'").stdout


def check_mixed_packages(host):
    host.run("dpkg -i /root/old-packages/hivemind-lite_*.deb")
    report = host.run("hivemind doctor", check=False)
    assert report.returncode == 1 and f"hivemind-lite {previous_release.VERSION}" in report.stdout, report
    run_block(re.search("apt-get install .*", report.stdout)[0], host)
    assert "different releases" not in host.run("hivemind doctor", check=False).stdout
    host.run("dpkg -P hivemind-lite")


def roll_back_after_commit(controls, workers):
    """The first control node has the backup."""
    save, stop, downgrade, move_log, restore, start, import_rows = read_blocks(UPGRADE, "After the new feature level is committed")
    first = controls[0]
    run_block(save.replace("DATASET", "newer"), first)
    run_block(stop, *controls)
    run_block(downgrade, *controls, *workers)
    run_block(move_log, *controls)
    run_block(restore, first)
    run_block(start, *controls)
    until("the restored split excludes the running version", lambda: "v1" in first.run("hivemind split", check=False).stdout, SETTLE_S)
    until("all nodes have one epoch", lambda: len(read_epochs(*controls, *workers)) == 1, SETTLE_S)
    assert "v2" in first.read("/root/splits.txt")
    set_split = re.search("`(hivemind split SERVICE v2.*?)`", (ROOT / "docs" / UPGRADE).read_text(encoding="utf-8"))[1]
    run_block(set_split.replace("SERVICE", "canary"), first)
    await_cluster(controls, workers)
    assert proxies(first, "www-canary")
    run_block(import_rows.replace("DATASET", "newer"), first)
    await_dataset(first, "newer")


def deploy_version(host, tag):
    host.run(f"hivemind announce canary 8080 --tag {tag} --vhost www-canary.{ZONE} && hivemind split canary {tag}=100")


def install_on_all(block, controls, workers):
    for host in controls + workers:
        run_block(block, host)
        await_cluster(controls, workers)


def test_upgrade_and_rollback(boot):
    old_packages = previous_release.build_packages()
    back_up, hold, hold_from_1_2, upgrade, verify, finalize = read_blocks(UPGRADE, "Upgrade the cluster")
    downgrade, = read_blocks(UPGRADE, "Before the new feature level is committed")
    hosts = [boot(number) for number in (1, 2, 3, 4)]
    controls, workers, first = hosts[:3], hosts[3:], hosts[0]
    for host in hosts:
        install(host, old_packages, "/root/old-packages")
        add_repository(host)
    create_cluster(controls, workers)
    installed = list_packages(first)
    deploy_version(first, "v1")

    run_block(back_up, controls[-1])  # no other node lists this node under `join`
    run_block(hold_from_1_2, first)
    install_on_all(upgrade, controls, workers)
    until("all machines run this release", lambda: previous_release.VERSION not in read_releases(*hosts), SETTLE_S)
    assert "hivemind upgrade finalize" in run_block(verify, *hosts)
    first.run(f"hivemind dns add {ZONE} trial 1h A 192.0.2.27")
    deploy_version(first, "v2")
    install_on_all(downgrade, controls, workers)
    until("all machines run the previous release", lambda: read_releases(*hosts) == {previous_release.VERSION}, SETTLE_S)
    assert all(resolves(host, "trial") and proxies(host, "www-canary") for host in hosts)

    install_on_all(upgrade, controls, workers)
    run_block(hold, first)
    run_block(finalize, first)
    until("the new level is committed", lambda: int(read_status(first)["control.feature"]) > previous_release.FEATURE_LEVEL, SETTLE_S)
    await_cluster(controls, workers)
    run_block(verify, *hosts)
    check_mixed_packages(first)
    first.run(f"hivemind dns add {ZONE} newer 1h A 192.0.2.26")
    create_dataset(first, "newer")
    replica_file = first.run("ls /var/lib/hivemind/*/store/newer-*.db").stdout.strip()

    roll_back_after_commit(controls[::-1], workers)
    assert replica_file in first.run("hivemind doctor", check=False).stdout
    first.run(f"rm {replica_file}")
    assert read_releases(*hosts) == {previous_release.VERSION}
    assert {list_packages(host) for host in hosts} == {installed}
    until("the change after the backup is gone", lambda: not any(resolves(host, "newer") for host in hosts), SETTLE_S)
    run_block(verify, *hosts)


def test_generated_nginx_files_permit_a_rollback(boot):
    """The second machine has no daemon, and joins during the hold."""
    old_packages = previous_release.build_packages()
    _, _, hold, upgrade, _, finalize = read_blocks(UPGRADE, "Upgrade the cluster")
    downgrade, = read_blocks(UPGRADE, "Before the new feature level is committed")
    control, proxy = hosts = boot(1), boot(2)
    install(control, old_packages, "/root/old-packages")
    install(proxy, PACKAGES, "/srv/packages")
    proxy.put(old_packages, "/root/old-packages")
    for host in hosts:
        add_repository(host)
    run_block(f"hivemind init\n{hold}\n{upgrade}\nhivemind init", control)
    run_block("hivemind join " + control.run("hivemind token create --roles nginx").stdout, proxy)
    assert not any("close=unresponsive" in host.read(NGINX_SITES) for host in hosts)

    for block in downgrade, upgrade:
        run_block(block.replace("hivemind status", "nginx -t"), proxy)
        read_status(proxy, "-nginx")
    until("no member is older", lambda: "control.older" not in read_status(control), SETTLE_S)
    run_block(finalize, control)
    until("the proxy knows that the hold has ended", lambda: "upgrade_hold" not in read_status(proxy, "-nginx"), SETTLE_S)
    run_block("hivemind init", control)
    run_block("hivemind join " + control.run("hivemind token create --roles nginx").stdout, proxy)
    assert all("close=unresponsive" in host.read(NGINX_SITES) for host in hosts)


def test_backup_sandbox_permits_every_destination(boot):
    host = boot(1)
    install(host, PACKAGES, "/srv/packages")
    host.run("hivemind init", timeout=COMMAND_S)
    host.write("/usr/local/bin/ssh", '#!/bin/sh\nshift $(($# - 1)); exec runuser -u nobody -- sh -c "$1"\n')
    host.run("chmod +x /usr/local/bin/ssh")
    for destination in "/etc/backups", "/usr/backups", "nas:/mnt/backups":
        directory = destination.rpartition(":")[2]
        host.write("/etc/hivemind/backup.conf", f"COPY_TO={destination}\n")
        host.run(f"install -d -o nobody {directory} && systemctl start hivemind-backup && rm {directory}/hivemind-*/control.backup")

    # A partial backup is copied, and is reported as a failure.
    host.write("/usr/local/bin/hivemind", '#!/bin/sh\n[ "$1" != role ] && exec /usr/bin/hivemind "$@"\n')
    host.run("chmod +x /usr/local/bin/hivemind && ! systemctl start hivemind-backup && ls /mnt/backups/hivemind-*/control.backup")
    assert "cannot back up datasets" in host.run("hivemind doctor", check=False).stdout


# ---- restore and key rotation ----

def set_up_backups(host):
    configure, back_up = read_blocks(RESTORE, "Set up backups")
    host.run("mkdir /mnt/backups")
    run_block(configure.replace("backup@nas:/srv/backups", "/mnt/backups"), host)
    run_block(back_up, host)


def replace_first_machine(boot, lost):
    """Returns a new machine with the name, the address and the backups of `lost`."""
    lost.cut_power()
    host = boot(1)
    host.put(lost.root / "mnt/backups", "/mnt/backups")
    run_block(read_blocks(RESTORE, "Restore a cluster")[0], host)
    start_application(host)
    return host


def test_restore(boot):
    _, restore, restore_dns_keys, announce = read_blocks(RESTORE, "Restore a cluster")
    save_state, = read_blocks(RESTORE, "What a backup contains")
    lost, worker = boot(1), boot(2)
    for host in lost, worker:
        install(host, PACKAGES, "/srv/packages")
    create_cluster([lost], [worker])
    lost.run("hivemind dns key add transfer")
    run_block(announce, lost)
    run_block(save_state, lost)
    set_up_backups(lost)

    restored = replace_first_machine(boot, lost)
    output = run_block(restore, restored, text=lost.read("/etc/hivemind/cluster.key"))
    assert "hivemind announce db 5432 --check CHECK" in output and "check of nginx-sites" not in output, output
    await_cluster([restored], [worker])
    restored.put(lost.root / "var/lib/hivemind/srv-1/dns-keys", "/root/dns-keys")
    run_block(restore_dns_keys, restored)
    await_cluster([restored], [worker])
    assert not resolves(worker, "db")
    run_block(announce, restored)
    assert not resolves(worker, "db")
    restored.run("touch /run/is-primary")
    until("the check passes", lambda: resolves(worker, "db"), SETTLE_S)


def test_key_rotation_and_restore_of_an_earlier_backup(boot):
    generate, *rounds, revoke_tokens = read_blocks(ROTATION, "Procedure")
    restore, = read_blocks(RESTORE, "Restore a backup from before a key rotation")
    control, worker = boot(1), boot(2)
    for host in control, worker:
        install(host, PACKAGES, "/srv/packages")
    create_cluster([control], [worker])
    set_up_backups(control)
    control.run("cp /var/backups/hivemind/control.backup /root/earlier.backup")
    old_key = control.read("/etc/hivemind/cluster.key")

    run_block(generate, control)
    worker.put(control.root / "root/new-keys/cluster.key", "/root/new-keys/cluster.key")
    for block in rounds:
        run_block(block, control, worker)
        await_cluster([control], [worker])
    run_block(revoke_tokens, control)
    assert worker.read("/etc/hivemind/cluster.key") == control.read("/etc/hivemind/cluster.key") != old_key
    # The page restores the backup of Wednesday.
    control.run("hivemind backup && cd /mnt/backups/hivemind-* && cp /root/earlier.backup control-3.backup")

    worker.cut_power()
    restored = replace_first_machine(boot, control)
    restored.run("umask 077 && cat >/root/old-cluster.key", text=old_key)
    run_block(restore, restored)
    await_cluster([restored], [])
