"""Runs the commands of the pages on restore and key rotation as the pages print them, on machines with systemd. Only
placeholders are replaced. The packages are those of `./build.sh deb`."""

import contextlib
import http.client

import pytest

import machine
from cluster import until
from dnsquery import A, NOERROR, lookup
from manual_blocks import read_blocks
from packaged_machines import COMMAND_S, PACKAGES, SETTLE_S, collect_status, install, run_block

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.machines, pytest.mark.needs("nginx_module")]

RESTORE, ROTATION = "how-to/backup-and-restore.md", "security/rotate-cluster-key.md"
ZONE = "home.arpa"
NGINX_SITES = "/etc/nginx/conf.d/hivemind.conf"


@pytest.fixture(name="boot")
def boot_fixture():
    """Provides a function that boots the machine srv-NUMBER."""
    if not PACKAGES.is_dir():
        pytest.skip("no packages; `./build.sh deb` makes them")
    with contextlib.ExitStack() as stack:
        yield lambda number: stack.enter_context(machine.Machine(f"srv-{number}", f"10.9.0.{number}"))


# ---- the cluster ----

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


def count_voters(host):
    return host.run("hivemind control status", check=False).stdout.count(" yes ")


def await_cluster(controls, workers):
    """Waits until all nodes follow one control plane, and serve what create_cluster() has registered."""
    hosts = controls + workers
    until("all control nodes vote", lambda: count_voters(controls[0]) == len(controls), SETTLE_S)
    until("all nodes have one epoch", lambda: len(collect_status("epoch", *hosts)) == 1, SETTLE_S)
    for host in hosts:
        until(f"{host.name} has the record", lambda: resolves(host, "mail"), SETTLE_S)
        for other in hosts:
            until(f"{host.name} serves the site of {other.name}",
                  lambda: resolves(host, f"shop-{other.name}") and proxies(host, f"www-{other.name}"), SETTLE_S)
    await_dataset(controls[0], "orders")


# ---- backups ----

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
    host.write("/usr/local/bin/hivemind", '#!/bin/sh\n[ "$1 $2" != "store backup" ] && exec /usr/bin/hivemind "$@"\n'
               'echo cannot back up datasets >&2; exit 1\n')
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


def test_restore_procedure_works_as_written(boot):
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
