"""The rolling upgrade, both rollbacks and the restore, by the blocks of the manual and at the speed of a person, while clients
use the cluster of the three-node tutorial. The packages are those of `./build.sh deb` and of the previous release. Each
test prints the pauses that its page states."""

import contextlib
import re
import time

import pytest

import machine
import previous_release
from cluster import until
from manual_blocks import read_blocks
from packaged_machines import PACKAGES, SETTLE_S, add_repository, collect_status, install, read_status, run_block
from tutorial_load import VIP, ZONE, Load, TutorialCluster

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.slow, pytest.mark.machines, pytest.mark.needs("nginx_module")]

UPGRADE, RESTORE = "how-to/rolling-upgrade.md", "how-to/backup-and-restore.md"
# The time in which a person reads the next step and changes the terminal. It exceeds the default of restart_grace.
STEP_S = 40
# A pause that includes no step of the operator is shorter than this limit, also on a busy machine.
PAUSE_S_MAX = 30


@pytest.fixture(name="hosts")
def hosts_fixture():
    if not PACKAGES.is_dir():
        pytest.skip("no packages; `./build.sh deb` makes them")
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(machine.Machine(f"srv-{number}", f"10.9.0.{number}")) for number in (1, 2, 3)]


def run_slowly(block, *hosts):
    """Runs the block on each machine, with the operator's delay before each machine."""
    for host in hosts:
        time.sleep(STEP_S)
        print(time.strftime("%T"))
        run_block(block.replace("ADDRESS", VIP), host)


def start_previous_release(hosts):
    packages = previous_release.build_packages()
    for host in hosts:
        install(host, packages, "/root/old-packages")
        add_repository(host)
    return TutorialCluster(hosts)


def upgrade(cluster, run):
    """Runs steps 1 to 4 with the function `run`."""
    first = cluster.hosts[0]
    for heading in "Step 1: Make a backup", "Step 2: Hold the feature level":
        run(*read_blocks(UPGRADE, heading), first)
    for host in cluster.hosts:
        run(*read_blocks(UPGRADE, "Step 3: Upgrade one machine"), host)
        cluster.await_service()
    until("all machines run this release", lambda: previous_release.VERSION not in collect_status("release", *cluster.hosts), SETTLE_S)


def read_feature_level(host):
    return int(read_status(host)["control.feature"])


def list_packages(host):
    return host.run("dpkg -l '*hivemind*' | awk '/^ii/ { print $2, $3 }'").stdout


def check_mixed_packages(host):
    host.run("dpkg -i /root/old-packages/hivemind-lite_*.deb")
    report = host.run("hivemind doctor", check=False)
    assert report.returncode == 1 and f"hivemind-lite {previous_release.VERSION}" in report.stdout, report
    run_block(re.search("apt-get install .*", report.stdout)[0], host)
    assert "different releases" not in host.run("hivemind doctor", check=False).stdout
    host.run("dpkg -P hivemind-lite")


def check_rolled_back(cluster):
    cluster.await_service()
    until("all machines run the old release", lambda: collect_status("release", *cluster.hosts) == {previous_release.VERSION}, SETTLE_S)
    for host in cluster.hosts:
        assert {line.split()[1] for line in list_packages(host).splitlines()} == {previous_release.VERSION}


def check_pauses_of_restore(load):
    """Only a site without an instance on the restored machine waits for the operator, and only for one step."""
    assert set(load.list_pauses(PAUSE_S_MAX)) <= {"reports"}
    assert load.list_pauses(STEP_S + PAUSE_S_MAX) == {}


def test_upgrade_and_rollback_during_the_hold_fail_no_request(hosts):
    verify, = read_blocks(UPGRADE, "Step 5: Verify the cluster")
    downgrade, = read_blocks(UPGRADE, "Before the new feature level is committed")
    cluster = start_previous_release(hosts)
    with Load(cluster) as load:
        upgrade(cluster, run_slowly)
        run_block(verify, *hosts)
        assert read_feature_level(hosts[0]) == previous_release.FEATURE_LEVEL
        cluster.declare_later_site()
        run_slowly(downgrade, *hosts)
        check_rolled_back(cluster)
    cluster.check_later_site()
    assert load.count_failures() == 0


def test_rollback_after_finalization_does_not_wait_for_the_operator(hosts):
    finalize, = read_blocks(UPGRADE, "Step 6: Finalize the upgrade")
    save, restore, start, downgrade, _ = read_blocks(UPGRADE, "After the new feature level is committed")
    move_vip, stop, _, _ = read_blocks(RESTORE, "Restore a cluster that is still running")
    first, *others = hosts
    cluster = start_previous_release(hosts)
    upgrade(cluster, run_block)
    check_mixed_packages(first)
    with Load(cluster) as load:
        run_block(finalize, first)
        assert read_feature_level(first) == previous_release.FEATURE_LEVEL + 1
        cluster.declare_later_site()
        first.run(f"hivemind dns add {ZONE} newer 1h A 192.0.2.26")

        run_block(re.sub(".*DATASET.*", "", save), first)  # the tutorial has no dataset
        run_slowly(move_vip, first)
        run_slowly(stop, *others)
        run_slowly(restore, first)
        run_slowly(start, *others)
        cluster.await_service()
        run_slowly(downgrade, *others)
        check_rolled_back(cluster)
    cluster.check_later_site()
    assert not any(cluster.resolve("newer", [host]) for host in hosts)
    check_pauses_of_restore(load)
    run_block("hivemind doctor", *hosts)


def test_restore_of_running_machines_does_not_wait_for_the_operator(hosts):
    move_vip, stop, restore, start = read_blocks(RESTORE, "Restore a cluster that is still running")
    configure_backups, back_up = read_blocks(RESTORE, "Set up backups")
    first, *others = hosts
    for host in hosts:
        install(host, PACKAGES, "/srv/packages")
    cluster = TutorialCluster(hosts)
    first.run("mkdir /mnt/backups")
    run_block(configure_backups.replace("backup@nas:/srv/backups", "/mnt/backups"), first)
    run_block(back_up, first)
    first.run(f"hivemind dns add {ZONE} newer 1h A 192.0.2.26")
    with Load(cluster) as load:
        run_block(move_vip.replace("ADDRESS", VIP), first)
        run_slowly(stop, *others)
        run_slowly(restore, first)
        run_slowly(start, *others)
        cluster.await_service()
    assert not any(cluster.resolve("newer", [host]) for host in hosts)
    check_pauses_of_restore(load)
    run_block("hivemind doctor", *hosts)
