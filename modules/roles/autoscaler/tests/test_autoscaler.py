"""Role autoscaler with real processes: its commands start and stop nodes with role host."""

import contextlib
import os
import signal
import time

import pytest

from cluster import HIVEMIND, Cluster, free_ports, until
from paths import CLOCK_LIBRARY
from speed_goals import report_speed


class Pool(Cluster):
    """Hosts web-1, web-2, .. are ready to be started, web-N by order N. Each autoscaler has commands of its own, which
    write a line "NAME start|stop ORDER HOST" before they do anything."""

    def __init__(self, hosts, settings, first_roles="host"):
        super().__init__()
        self.settings = settings
        self.ports = free_ports(3)  # of the control nodes
        self.join = f"join: [{', '.join(f'127.0.0.1:{port}' for port in self.ports)}]\n"
        self.orders = self.dir / "orders"
        self.orders.touch()
        for number, port in enumerate(free_ports(hosts), 1):
            self.add(f"web-{number}", port, "host" if number > 1 else first_roles,
                     self.join + f"services: [{{name: web, port: {port}}}]\n")

    def command(self, autoscaler, what, text):
        path = self.dir / f"{autoscaler}-{what}"
        path.write_text(f"#!/bin/sh\necho {autoscaler} {what} $HIVEMIND_ORDER $HIVEMIND_HOST >> {self.orders}\n"
                        f"cd {self.dir}\n{text}\n")
        path.chmod(0o755)
        return path

    def supervise(self, name, port, text):
        start = self.command(name, "start", f"""
            test -e lazy && exit
            export LD_PRELOAD={CLOCK_LIBRARY} HIVEMIND_LOAD={self.dir}/load-$HIVEMIND_ORDER
            export ASAN_OPTIONS=verify_asan_link_order=0
            {HIVEMIND} run -c web-$HIVEMIND_ORDER/node.yaml >> web-$HIVEMIND_ORDER.log 2>&1 &
            echo $! > web-$HIVEMIND_ORDER.pid""")
        stop = self.command(name, "stop", f"{HIVEMIND} leave --socket $HIVEMIND_HOST.sock")
        return self.add(name, port, "control, autoscaler", text +
                        f"autoscaler: {{pools: [{{service: web, {self.settings}, start: {start}, stop: {stop}}}]}}\n").start()

    def lines(self):
        return self.orders.read_text().splitlines()

    def signal(self, host, number):
        with contextlib.suppress(OSError):
            os.kill(int((self.dir / f"{host}.pid").read_text()), number)

    def __exit__(self, *failure):
        for name in [name for name in self.nodes if name.startswith("web-")]:
            self.signal(name, signal.SIGKILL)
        super().__exit__(*failure)


def hosts(node):
    return {one["host"] for one in node.json("services", "web") or [] if not one["reason"]}


@pytest.mark.timed
def test_a_pool_is_kept_at_its_minimum_size():
    with Pool(4, "min: 2") as pool:
        c1 = pool.supervise("c1", pool.ports[0], "control: {bootstrap: true}\n")
        until("c1 is ready", c1.is_healthy)
        others = [pool.supervise(name, port, pool.join) for name, port in zip(("c2", "c3"), pool.ports[1:])]
        until("all are ready", lambda: all(node.is_healthy() for node in others))
        until("two hosts are started", lambda: hosts(c1) == {"web-1", "web-2"})

        pool.signal("web-1", signal.SIGKILL)
        until("the failure is committed", lambda: "web-1" not in c1.members())
        since = time.monotonic()
        until("another one is ordered", lambda: len(pool.lines()) == 3)
        report_speed("autoscaler: from a committed failure to the order of a host", time.monotonic() - since, 1)
        until("it is there", lambda: hosts(c1) == {"web-2", "web-3"})

        # The autoscaler ends after its command has begun, and before the host is there.
        (pool.dir / "lazy").touch()
        pool.signal("web-2", signal.SIGKILL)
        first = until("the next one is ordered", lambda: pool.lines()[3:])[0].split()
        assert first[1:] == ["start", "4"], first
        (pool.dir / "lazy").unlink()
        pool.nodes[first[0]].kill()
        left = next(node for node in (c1, *others) if node.alive())
        until("another autoscaler repeats it", lambda: hosts(left) == {"web-3", "web-4"})
        assert [line.split()[2] for line in pool.lines()] == ["1", "2", "3", "4", "4"], pool.lines()


# The load must be high, then low, for a minute.
@pytest.mark.full
@pytest.mark.slow
def test_a_pool_scales_with_the_load():
    with Pool(2, "min: 1, max: 2, load: 70", "host, vip") as pool:
        (pool.dir / "load-1").write_text("90")
        (pool.dir / "load-2").write_text("40")
        c1 = pool.supervise("c1", pool.ports[0], "control: {bootstrap: true}\n")
        until("c1 is ready", c1.is_healthy)
        until("one host is started", lambda: hosts(c1) == {"web-1"})
        until("it is busy, and there is another", lambda: hosts(c1) == {"web-1", "web-2"}, 90)
        (pool.dir / "load-1").write_text("10")
        stopped = until("one is stopped", lambda: pool.lines()[2:], 90)[0].split()
        assert stopped == ["c1", "stop", "3", "web-2"], f"the idlest alone can have a VIP: {stopped}"
        until("it has left", lambda: stopped[3] not in c1.members())
        until("the other one serves", lambda: hosts(c1) == {"web-1", "web-2"} - {stopped[3]})
