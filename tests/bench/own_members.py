"""Runs three control nodes and many hosts on loopback. Each node reports membership changes in its log and through
the role in reporter.c."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

from demo import SANITIZERS, until
from event_readers import OutputMonitor
from polling_clients import SRV, Dns

NET = "127.79."
FIRST = 3  # the control plane
ZONE, DNS_PORT = "corp.internal", 5353  # of the last control node
# Hosts store their files on tmpfs, because real hosts do not compete for a single disk.
MEMORY = pathlib.Path("/dev/shm")

NODE = """name: {name}
key_file: {dir}/cluster.key
data_dir: {data}/{name}
socket: {dir}/{name}.sock
advertise: {address}
modules: [{reporter}]
roles: [{role}, reporter]
reporter: {{members: {count}}}
"""


def address(number):
    return f"{NET}{number // 250}.{number % 250 + 1}"


def name_of(number):
    return f"control-{number}" if number <= FIRST else f"host-{number}"


class Hivemind:
    name = "hivemind"

    def __init__(self, build, count):
        self.build = pathlib.Path(build).resolve()
        self.binary = self.build / "bin" / "hivemind"
        self.disk = pathlib.Path(tempfile.mkdtemp(prefix="bench-members-", dir=self.build))
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="hivemind-bench-",
                                                 dir=MEMORY if MEMORY.is_dir() else None))
        self.environment = {**os.environ, **SANITIZERS,
                            "HIVEMIND_MODULES": str(self.build / "modules")}
        self.monitor = OutputMonitor()
        self.complete_pattern = re.compile(r"^whole$", re.M)
        self.run("keygen", "--cluster", self.dir)
        (self.dir / "member.token").touch(mode=0o600)
        (self.dir / "member.token").write_text(
            self.run("token", "create", "--root", self.dir / "root.key", "--roles", "host,reporter"))
        for number in range(1, count + 1):
            self.write(number, count)

    def write(self, number, count):
        text = NODE.format(name=name_of(number), dir=self.dir, address=address(number), count=count,
                           data=self.disk if number <= FIRST else self.dir,
                           role="control" if number < FIRST else "control, dns" if number == FIRST else "host",
                           reporter=self.build / "tests" / "bench" / "reporter.so")
        others = [address(n) for n in range(1, FIRST + 1) if n != number]
        if number <= FIRST:
            text += f"control: {{bootstrap: {str(number == 1).lower()}, root_key: {self.dir}/root.key}}\n"
        else:
            text += f"token_file: {self.dir}/member.token\n"
        if number == FIRST:
            text += f"dns: {{listen: ['{address(number)}:{DNS_PORT}'], zones: [{{name: {ZONE}}}]}}\n"
        if number > 1:
            text += f"join: [{', '.join(others)}]\n"
        self.file(number).write_text(text)

    def file(self, number):
        return self.dir / f"{name_of(number)}.yaml"

    def run(self, *arguments):
        return subprocess.run([self.binary, *map(str, arguments)], capture_output=True, text=True,
                              check=True, env=self.environment, timeout=60).stdout

    def cli(self, number, *arguments):
        return self.run(*arguments, "--socket", self.dir / f"{name_of(number)}.sock")

    def numbers(self):
        return list(self.monitor.processes)

    def start(self, number):
        self.monitor.start(number, [self.binary, "run", "-c", self.file(number)], self.environment)

    def start_first(self):
        """Starts a control plane of three voters."""
        for number in range(1, FIRST + 1):
            self.start(number)
        self.monitor.wait(self.numbers(), lambda output: 'msg="ready"' in output, "ready")
        until("three voters", lambda: sum("voter" in m["state"] for m in self.members()) == FIRST)

    def members(self):
        return json.loads(self.cli(1, "members", "--all", "--format", "json"))["members"]

    def wait_for_members(self, count, new=()):
        """Waits until the nodes in `new` are ready, and every node has `count` members in its member list."""
        self.monitor.wait(new, lambda output: 'msg="ready"' in output, "ready")
        self.monitor.wait(self.numbers(), self.complete_pattern.search, f"{count} members")
        until(f"{count} members", lambda: len(self.members()) == count)

    def wait_joined(self, number, by):
        self.monitor.wait([number, *by], self.complete_pattern.search, f"that {name_of(number)} rejoined")

    def wait_failed(self, number, by):
        self.monitor.wait(by, lambda output: f"failed {name_of(number)}\n" in output,
                          f"that {name_of(number)} failed")

    def announce_with_sibling(self, number):
        """Registers an instance on this host and on another host. The port of an instance is the number of its host."""
        for host in number, FIRST + 2 if number == FIRST + 1 else FIRST + 1:
            self.cli(host, "announce", "web", host, "--check", "none")

    def wait_omitted(self, number, _by):
        with contextlib.closing(Dns(address(FIRST), DNS_PORT, f"_web._tcp.{ZONE}", SRV)) as client:
            until(f"DNS omits {name_of(number)}", lambda: number not in client.query())

    def emit(self, event, data, by):
        self.cli(by, "emit", event, data)

    def wait_event(self, event, seconds=60):
        self.monitor.wait(self.numbers(), lambda output: f"event {event}\n" in output, f"event {event}",
                          seconds)

    def failed(self):
        """Returns the names of the nodes that were removed since the last `forget`."""
        return {name for expected in self.monitor.lines.values()
                for name in re.findall(r"^failed (\S+)$", expected, re.M)}

    def stop(self):
        self.monitor.stop()
        for directory in (self.dir, self.disk):
            shutil.rmtree(directory, ignore_errors=True)
