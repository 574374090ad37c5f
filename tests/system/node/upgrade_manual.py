"""Runs the code blocks of docs/how-to/upgrade-from-1.3.md on the nodes of an UpgradeCluster. The hivemind commands are real.
systemd and APT are simulated; tests/system/install/test_procedures.py runs the same blocks with the real packages."""

import shlex

from cluster import BUILD, hivemind, until
from manual_blocks import read_blocks
from secure import run_ok
from upgrade_cluster import SETTLE_S, SITE

PAGE = "how-to/upgrade-from-1.3.md"
UNPACKED_PROGRAM = "/root/hivemind-2.0/usr/bin/hivemind"
# All machines share one directory /root, and the programs of both releases are already there.
UNNEEDED_COMMANDS = "apt-get update", "apt-get install -y --download-only", "dpkg-deb -x", "scp"


class Operator:
    """`after_command` is called after each command that changes which programs run."""

    def __init__(self, cluster, after_command=lambda: None):
        self.cluster, self.after_command = cluster, after_command
        self.masked = set()
        self.restored = None  # the node that has restored the backup
        self.after_start = lambda node: None

    # ---- commands ----

    def run_hivemind(self, node, line):
        line, _, output = line.partition(" >")
        program, *arguments = shlex.split(line)
        arguments = [argument.replace("/root/", f"{self.cluster.dir}/") for argument in arguments]
        if arguments[:2] in (["control", "restore"], ["control", "rejoin"]):
            arguments += ["--config", node.file]
        program = BUILD / "bin" / "hivemind" if program == UNPACKED_PROGRAM else node.program
        result = hivemind(*arguments, env={"HIVEMIND_SOCKET": str(node.socket)}, program=program)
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

    def install(self, node, build, has_nginx_module):
        program = build / "bin" / "hivemind"
        if node in self.masked:
            node.program = program
        elif node.program != program:
            self.restart(node, build)
            self.after_start(node)
        if has_nginx_module and node in self.cluster.proxies and self.cluster.proxies[node].program != program:
            self.replace_nginx(node, build)

    def run_system_command(self, node, line):
        if line == "systemctl mask --now hivemind":
            self.masked.add(node)
            assert node.stop() == 0
        elif line == "systemctl unmask hivemind":
            self.masked.remove(node)
        elif line == "systemctl start hivemind":
            until(f"{node.name} is healthy", node.start().is_healthy, SETTLE_S)
        elif line == "apt-get install -y --only-upgrade -o APT::Get::Upgrade-By-Source-Package=false hivemind":
            self.install(node, BUILD, has_nginx_module=False)
        elif line == "apt-get install -y --only-upgrade '*hivemind*'":
            self.install(node, BUILD, has_nginx_module=True)
        else:
            assert line == "apt-get install -y --only-upgrade --allow-downgrades /root/old-packages/*.deb", line
            self.install(node, self.cluster.old_build, has_nginx_module=True)
        self.after_command()

    def run(self, block, *nodes):
        for node in nodes:
            for line in block.splitlines():
                print(f"{node.name}# {line}")
                if line.startswith(("hivemind ", UNPACKED_PROGRAM)):
                    self.run_hivemind(node, line)
                elif not line.startswith(UNNEEDED_COMMANDS):
                    self.run_system_command(node, line)

    # ---- the sections of the page ----

    def declare_sites(self, is_needed):
        """`is_needed` selects the sites that stay in the exported file, by their text."""
        export, apply = read_blocks(PAGE, "Step 1: Declare the sites")
        self.run(export, self.cluster.controls[0])
        file = self.cluster.dir / "sites.yaml"
        header, *sites = file.read_text().split("  - name: ")
        file.write_text("  - name: ".join([header, *filter(is_needed, sites)]))
        self.run(apply, self.cluster.controls[0])

    def check_backup(self):
        for block in read_blocks(PAGE, "Step 3: Check a backup with release 2.0"):
            self.run(block, self.cluster.controls[0])

    def upgrade_followers(self):
        """Returns the leader and the followers."""
        leader = self.cluster.find_leader()
        followers = [node for node in self.cluster.controls if node is not leader]
        for block in read_blocks(PAGE, "Step 4: Upgrade all control nodes except the leader"):
            self.run(block, *followers)
        return leader, followers

    def restore_backup(self, leader, upgraded):
        back_up, check, stop, restore = read_blocks(PAGE, "Step 5: Restore a backup on one upgraded node")
        for block, node in (back_up, leader), (check, upgraded), (stop, leader), (restore, upgraded):
            self.run(block, node)
        self.restored = upgraded

    def rejoin(self, *nodes):
        block, = read_blocks(PAGE, "Step 6: Rejoin the other control nodes")
        self.run(block, *nodes)

    def upgrade_control_nodes(self):
        if len(self.cluster.controls) == 1:
            block, = read_blocks(PAGE, "Upgrade a single control node")
            self.restored, = self.cluster.controls
            self.run(block, self.restored)
        else:
            leader, (first, *others) = self.upgrade_followers()
            self.restore_backup(leader, first)
            self.rejoin(*others, leader)
        self.cluster.await_health()

    def upgrade_machines(self, *nodes):
        block, = read_blocks(PAGE, "Step 7: Upgrade DNS servers and nginx")
        self.run(block, *nodes)

    def finalize(self):
        block, = read_blocks(PAGE, "Step 8: Upgrade the hosts, and finalize")
        self.run(block, self.restored)

    def roll_back(self, *other_machines):
        downgrade, stop, restore, start = read_blocks(PAGE, "After the restore")
        controls = self.cluster.controls
        self.run(downgrade, *other_machines)
        self.run(stop, *controls)
        self.run(restore, self.restored)
        self.run(start, self.restored, *(node for node in controls if node is not self.restored))
        self.cluster.await_health()
