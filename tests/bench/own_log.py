"""Runs the three control nodes of the demo with one named log."""

import json

from demo import CONTROLS, Cluster, until

LOG = "bench"
NAMES = "role.names"


class Hivemind(Cluster):
    name = "hivemind"

    def __init__(self, directory, build):
        super().__init__(build)
        self.generator = self.build / "tests" / "bench" / "load_log"
        for node in CONTROLS:
            file = self.dir / f"{node}.yaml"
            file.write_text(file.read_text().replace(f"data_dir: {self.dir}", f"data_dir: {directory}"))

    def bring_up(self):
        for node in CONTROLS:
            self.start(node)
        until("three voters", lambda: self.voters() == 3)
        self.cli(CONTROLS[0], "log", "create", LOG)
        self.settled()

    def socket(self, node):
        return self.dir / f"{node}.sock"

    def settled(self):
        until("three voters", lambda: self.voters() == 3)
        for log in (LOG, NAMES):
            until(f"log {log} has a leader", lambda log=log: self.leader_of_log(log))
        for node in CONTROLS:
            until(f"{node} is healthy",
                  lambda n=node: self.cli(n, "status", check=False).returncode == 0)

    def leader_of_log(self, log=LOG):
        """Returns the leader's name if all running nodes agree on the leader, and otherwise None."""
        found = set()
        for node in self.processes:
            result = self.cli(node, "log", "list", "--format", "json", check=False)
            logs = json.loads(result.stdout) if result.returncode == 0 else []
            found.update(one["leader"] for one in logs if one["name"] == log)
        leader = found.pop() if len(found) == 1 else None
        return leader if leader in self.processes else None

    def targets(self, verb):
        """Returns the sockets for the load generator, starting with the leader of the log that `verb` uses."""
        log = NAMES if verb == "register" else LOG
        first, _ = until(f"log {log} has a leader", lambda: self.leader_of_log(log))
        return [self.socket(node) for node in sorted(CONTROLS, key=lambda n: n != first)]

    def pids(self):
        return [process.pid for process in self.processes.values()]

    def kill_leader(self):
        """Kills the leader. Returns the argument for `start` that restarts the node."""
        node = self.leader_of_log()
        self.kill(node)
        return node
