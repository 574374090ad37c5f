"""Runs serf agents on loopback with their default configuration. Each agent reports membership changes on its
standard output."""

import re
import signal
import subprocess
import time

from event_readers import OutputMonitor

NET = "127.78."
FIRST = 3  # the others join through these


def address(number):
    return f"{NET}{number // 250}.{number % 250 + 1}"


class Serf:
    name = "serf"

    def __init__(self, count=0):
        """Starts `count` agents, and waits until they have formed a cluster."""
        self.monitor = OutputMonitor()
        for number in range(1, count + 1):
            self.start(number)
            self.wait_joined(number, self.numbers())

    def numbers(self):
        return list(self.monitor.processes)

    def start(self, number):
        others = [n for n in self.monitor.processes if n != number][:FIRST]
        command = ["serf", "agent", f"-node=agent-{number}", f"-bind={address(number)}:7946",
                   f"-rpc-addr={address(number)}:7373"]
        command += [f"-join={address(n)}:7946" for n in others[:1]]
        self.monitor.start(number, command)

    def start_first(self):
        for number in range(1, FIRST + 1):
            self.start(number)
            self.wait_joined(number, self.numbers())

    def wait_for_members(self, count, _new=()):
        """Waits until each agent has logged `count` joins, including its own. Assumes that no agent has left."""
        self.monitor.wait(self.numbers(), lambda output: output.count("EventMemberJoin: ") >= count,
                          f"{count} joins")

    def wait_joined(self, number, by):
        self.monitor.wait(by, lambda output: f"EventMemberJoin: agent-{number} " in output,
                          f"that agent-{number} joined")

    def wait_failed(self, number, by):
        self.monitor.wait(by, lambda output: f"EventMemberFailed: agent-{number} " in output,
                          f"that agent-{number} failed")

    def announce_with_sibling(self, _number):
        """Serf has no services."""

    def wait_omitted(self, number, by):
        """Serf has no state between alive and failed that its clients can see."""
        self.wait_failed(number, by)

    def emit(self, event, data, by):
        subprocess.run(["serf", "event", f"-rpc-addr={address(by)}:7373", "-coalesce=false", event,
                        data], check=True, stdout=subprocess.DEVNULL)

    def wait_event(self, event, seconds=60):
        self.monitor.wait(self.numbers(), lambda output: f"user-event: {event}\n" in output,
                          f"event {event}", seconds)

    def failed(self):
        """Returns the names of the agents that any agent has reported as failed since the last `forget`."""
        return {name for expected in self.monitor.lines.values()
                for name in re.findall(r"EventMemberFailed: (\S+)", expected)}

    def crash(self):
        """Kills the last agent. Returns the seconds until all other agents report the failure."""
        number = max(self.numbers())
        others = [other for other in self.numbers() if other != number]
        self.monitor.forget()
        start = time.monotonic()
        self.monitor.send(number, signal.SIGKILL)
        self.wait_failed(number, others)
        took = time.monotonic() - start
        self.monitor.end(number)
        self.start(number)
        self.wait_joined(number, others)
        return took

    def pids(self):
        return self.monitor.pids()

    def stop(self):
        self.monitor.stop()
