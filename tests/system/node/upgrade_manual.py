"""Runs the code blocks of docs/how-to/rolling-upgrade.md on the nodes of an UpgradeCluster. The hivemind commands are real.
systemd and APT are simulated; tests/system/install/test_procedures_under_load.py runs the same blocks with the real packages."""

import re
import shlex

from cluster import BUILD, hivemind, until
from manual_blocks import read_blocks
from secure import run_ok
from upgrade_cluster import SETTLE_S, SITE

PAGE = "how-to/rolling-upgrade.md"


class Operator:
    """`after_command` is called after each command that changes which programs run."""

    def __init__(self, cluster, after_command=lambda: None):
        self.cluster, self.after_command = cluster, after_command
        self.masked = set()
        self.after_start = lambda node: None

    # ---- commands ----

    def run_hivemind(self, node, line):
        line, _, output = line.partition(" >")
        _, *arguments = shlex.split(line)
        arguments = [argument.replace("/root/", f"{self.cluster.dir}/") for argument in arguments]
        if arguments[:2] in (["control", "restore"], ["control", "rejoin"]):
            arguments += ["--config", node.file]
        result = hivemind(*arguments, env={"HIVEMIND_SOCKET": str(node.socket)}, program=node.program)
        print(result.stdout, result.stderr, sep="", end="")
        assert result.returncode == 0, result
        if output:
            (self.cluster.dir / output.removeprefix("/root/")).write_text(result.stdout)

    def restart(self, node, build):
        assert node.stop() == 0
        self.after_command()
        self.cluster.start_build(node, build)

    def await_site_addresses(self, hosts):
        addresses = sorted(host.address for host in hosts)
        until(f"{SITE} resolves to {addresses}",
              lambda: all(self.cluster.resolve([server], SITE) == addresses for server in self.cluster.dns_servers), SETTLE_S)
        self.after_command()

    def replace_nginx(self, node, build):
        """The package replaces nginx without closing its port. This function drains the machine instead, if it can."""
        others = [host for host in self.cluster.proxies if host is not node]
        drains = others and not self.masked
        if drains:
            run_ok(node, "drain")
            self.await_site_addresses(others)
        proxy = self.cluster.proxies[node]
        assert proxy.stop() == 0
        proxy.program = build / "bin" / "hivemind"
        proxy.start()
        if not self.masked:
            until(f"{proxy.name} is healthy", proxy.is_healthy, SETTLE_S)
        if drains:
            run_ok(node, "undrain")
            self.await_site_addresses(self.cluster.proxies)

    def install(self, node, build):
        program = build / "bin" / "hivemind"
        if node in self.masked:
            node.program = program
        elif node.program != program:
            self.restart(node, build)
            self.after_start(node)
        if node in self.cluster.proxies and self.cluster.proxies[node].program != program:
            self.replace_nginx(node, build)

    def run_system_command(self, node, line):
        if line == "systemctl mask --now hivemind":
            self.masked.add(node)
            assert node.stop() == 0
        elif line == "systemctl stop hivemind":
            assert node.stop() == 0
        elif line == "systemctl unmask hivemind":
            self.masked.remove(node)
        elif line == "systemctl start hivemind":
            until(f"{node.name} is healthy", node.start().is_healthy, SETTLE_S)
        elif line == "apt-get install -y --only-upgrade '*hivemind*'":
            self.install(node, BUILD)
        else:
            assert line == "apt-get install -y --only-upgrade --allow-downgrades /root/old-packages/*.deb", line
            self.install(node, self.cluster.old_build)
        self.after_command()

    def run(self, block, *nodes):
        for node in nodes:
            for line in block.splitlines():
                print(f"{node.name}# {line}")
                if line.startswith("hivemind "):
                    self.run_hivemind(node, line)
                elif line != "apt-get update":
                    self.run_system_command(node, line)

    def run_section(self, heading, *nodes):
        block, = read_blocks(PAGE, heading)
        self.run(block, *nodes)

    # ---- the sections of the page ----

    def back_up_and_hold(self):
        """The first control node keeps the backup."""
        self.run_section("Step 1: Make a backup", self.cluster.controls[0])
        self.run_section("Step 2: Hold the feature level", self.cluster.controls[0])

    def upgrade(self, *nodes):
        self.run_section("Step 3: Upgrade one machine", *nodes)

    def finalize(self):
        self.run_section("Step 6: Finalize the upgrade", self.cluster.controls[0])

    def roll_back_during_hold(self, *nodes):
        self.run_section("Before the new feature level is committed", *nodes)

    def roll_back_after_finalization(self):
        """For a cluster whose machines are all control nodes, and that has no dataset and no virtual IP."""
        save, restore, start, downgrade, _ = read_blocks(PAGE, "After the new feature level is committed")
        _, stop, _, _ = read_blocks("how-to/backup-and-restore.md", "Restore a cluster that is still running")
        first, *others = self.cluster.controls
        self.run(re.sub("\n.*DATASET.*", "", save), first)
        self.run(stop, *others)
        self.run(restore, first)
        self.run(start, *others)
        self.cluster.await_health()
        self.run(downgrade, *others)
