"""Runs the commands of the pages on restore and key rotation as the pages print them, on machines with systemd. Only
placeholders are replaced. The packages are those of `./build.sh deb`."""

import contextlib
import http.client
import subprocess

import pytest

import machine
from cluster import until
from dnsquery import A, NOERROR, lookup
from manual_blocks import read_blocks
from packaged_machines import COMMAND_S, PACKAGES, SETTLE_S, collect_status, install, run_block

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.machines, pytest.mark.needs("nginx_module")]

RESTORE, REFERENCE, ROTATION = "how-to/backup-and-restore.md", "reference/backups.md", "security/rotate-cluster-key.md"
ZONE = "home.arpa"


@pytest.fixture(name="boot")
def boot_fixture():
    """Provides a function that boots the machine srv-NUMBER, or a machine with another host name."""
    if not PACKAGES.is_dir():
        pytest.skip("no packages; `./build.sh deb` makes them")
    with contextlib.ExitStack() as stack:
        yield lambda number, name=None: stack.enter_context(machine.Machine(name or f"srv-{number}", f"10.9.0.{number}"))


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


def replace_machine(boot, lost, *identity, packages_from=None):
    """Returns a new machine with the backups of `lost`, and with the packages of a control node's backup."""
    host = boot(*identity)
    host.put(lost.root / "mnt/backups", "/mnt/backups")
    if packages_from:
        install(host, next((packages_from.root / "mnt/backups").glob("*/packages")), "/srv/packages")
    else:
        run_block(read_blocks(RESTORE, "Restore a cluster")[0], host)
    start_application(host)
    return host


def request(host, site, path="/"):
    with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection(host.address, timeout=5)) as connection:
        connection.request("GET", path, headers={"Host": f"{site}.{ZONE}"})
        response = connection.getresponse()
        return response.read() if response.status == 200 else response.status
    return None


def observe(*hosts):
    """Returns what the clients of each machine get."""
    def query(host, *words):
        return subprocess.run(["dig", "+short", "+tries=1", "+time=2", f"@{host.address}", *words], capture_output=True, text=True, check=False).stdout

    return [{"pages": [request(host, site) for site in ("www-srv-1", "www-srv-2", "files", "tool", "internal")],
             "admin": request(host, "www-srv-1", "/admin"),
             "names": [resolves(host, name) for name in ("mail", "primary", "standby", "queue")],
             "keys": sorted(query(host, ZONE, "DNSKEY").splitlines()),
             "signatures": query(host, "+dnssec", ZONE, "SOA").count("\nSOA ")} for host in hosts]


def deploy_content(host):
    """The applications and their files, which no backup of Hivemind contains."""
    host.write("/srv/files/index.html", "files")
    host.write("/srv/tool", "sed -n '/^\\r$/q'; printf 'HTTP/1.0 200 OK\\r\\nContent-Length: 4\\r\\n\\r\\ntool'")
    host.run("touch /srv/is-primary && systemd-run systemd-socket-activate --listen 127.0.0.1:3000 --accept --inetd sh /srv/tool")


def configure_machines(control, worker):
    """Adds what only the files of a machine can restore."""
    for host in control, worker:
        deploy_content(host)
        host.write("/etc/nginx/hivemind.d/admin.conf", "location /admin { return 403; }\n")
        host.run(f"sed -i '/^    - name: {ZONE}/a\\      dnssec: {{}}' /etc/hivemind/hivemind.yaml && systemctl reload hivemind nginx")
    control.run("hivemind announce primary 8080 --check 'test -e /srv/is-primary'")
    control.run("hivemind announce standby 8080 --check 'test -e /srv/is-standby'")
    control.run("hivemind announce files 8081 --files /srv/files")
    worker.run("hivemind announce tool 8082 --to 127.0.0.1:3000 && hivemind announce queue 8080 --check 'test -e /srv/is-primary'")
    control.run("hivemind site apply -", text=f"""sites:
      - {{name: files.{ZONE}, service: files, allow: any}}
      - {{name: tool.{ZONE}, service: tool, allow: any}}
      - {{name: internal.{ZONE}, service: files, allow: [192.0.2.0/24]}}""")


def await_clients(expected, *hosts):
    try:
        until("the clients get what they got before", lambda: observe(*hosts) == expected, SETTLE_S)
    except AssertionError:
        assert observe(*hosts) == expected


def test_both_restore_procedures_return_what_clients_got(boot):
    _, restore, join = read_blocks(RESTORE, "Restore a cluster")
    _, _, replace, _ = read_blocks(RESTORE, "Restore a cluster that is still running")
    save_state, = read_blocks(REFERENCE, "Save only the state")
    control, worker = boot(1), boot(2)
    for host in control, worker:
        install(host, PACKAGES, "/srv/packages")
    create_cluster([control], [worker])
    configure_machines(control, worker)
    until("the zone is signed", lambda: all(seen["signatures"] for seen in observe(control, worker)), SETTLE_S)
    expected = [{"pages": [b"shop", b"shop", b"files", b"tool", 403], "admin": 403, "names": [True, True, False, True],
                 "keys": observe(control)[0]["keys"], "signatures": 1}] * 2
    await_clients(expected, control, worker)
    run_block(save_state, control)
    for host in control, worker:
        set_up_backups(host)
    worker.run("systemctl enable --now hivemind-backup.timer && systemctl start hivemind-backup")
    key = control.read("/etc/hivemind/cluster.key")

    # A mistake is undone on the running cluster.
    control.run(f"hivemind dns remove {ZONE} mail A && hivemind store set orders second item=kettle")
    until("the record is gone", lambda: not resolves(worker, "mail"), SETTLE_S)
    run_block(replace, control)
    await_clients(expected, control, worker)
    assert "kettle" in control.run("hivemind store list orders").stdout

    # Both machines are lost. Their replacements have other host names and addresses.
    for host in control, worker:
        host.cut_power()
    new_control = replace_machine(boot, control, 11, "spare-1")
    deploy_content(new_control)
    run_block(restore, new_control, text=key)
    new_worker = replace_machine(boot, worker, 12, "spare-2", packages_from=control)
    deploy_content(new_worker)
    token = new_control.run("hivemind token create --like srv-2").stdout.split()[0]
    run_block(join.replace("TOKEN", token), new_worker)
    await_clients(expected, new_control, new_worker)
    await_dataset(new_control, "orders")
    for host in new_control, new_worker:
        assert host.run("systemctl is-enabled hivemind-backup.timer").stdout == "enabled\n"
    new_control.run("touch /srv/is-standby")
    until("the restored check runs", lambda: resolves(new_worker, "standby"), SETTLE_S)
    new_worker.run("apt-get purge -y hivemind && test ! -e /etc/hivemind.restored", timeout=COMMAND_S)


def test_key_rotation_and_restore_of_an_earlier_backup(boot):
    generate, *rounds, revoke_tokens = read_blocks(ROTATION, "Procedure")
    restore, = read_blocks(REFERENCE, "Restore an earlier day")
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

    for host in worker, control:
        host.cut_power()
    restored = replace_machine(boot, control, 1)
    run_block(restore, restored, text=control.read("/etc/hivemind/cluster.key"))
    await_cluster([restored], [])
