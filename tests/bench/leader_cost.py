"""Measures the leader's CPU time per change of a service, in the real cluster of `bench fleet`, less its idle CPU time.

Hivemind runs twice: with DNS on the control nodes, and with a separate DNS server. Consul's servers always provide DNS.
A change is cold if its host has made no change for over a minute, so that idle connections have closed. Each host
makes one cold change."""

import argparse
import contextlib
import functools
import signal
import subprocess
import sys
import threading
import time

from demo import Failed
from figures import Figures
from fleet import parse_list
from fleet_processes import Measurement, Resolver, paced
from fleet_systems import SERVICES, SMALL_INSTANCES, VERSIONS, Catalog, Consul, Hivemind

DNS_ADDRESS = "127.79.1.1"
IDLE_S, COLD_S, SETTLE_S = 10, 65, 1
# The kind of change, the changes per second, and the positions of the services on a host. No change may precede `cold`.
WORKLOADS = {"cold": ("a service of 20, cold", 20, range(1, SERVICES)),
             "slow": ("a service of 20", 20, range(1, SERVICES)),
             "fast": ("a service of 20", 200, range(1, SERVICES)),
             "large": ("the service on every host", 20, [0])}


class SeparateDns(Hivemind):
    def start_server(self, number, roles="control", settings=""):
        super().start_server(number, roles, settings)

    def start_servers(self):
        super().start_servers()
        self.create_token("dns", "dns")
        self.write_config("dns", DNS_ADDRESS, "dns", f"token_file: {self.memory}/dns.token\n")
        self.start_node("dns")


def measure_changes(measurement, count, per_s, positions):
    """Changes the hosts in turn, and returns the leader's CPU milliseconds per change. `positions` selects the services."""
    def make_changes(_):
        began = time.monotonic()
        for number, _ in zip(range(count), paced(per_s, threading.Event())):
            measurement.change(number % measurement.catalog.hosts, positions[number % len(positions)])
        print(f"  {count} changes at {count / (time.monotonic() - began):.0f} per second, of {per_s} requested", file=sys.stderr, flush=True)

    idle_ms, idle_s = measurement.measure_usage(lambda _: None, 1, IDLE_S)["leader"]
    busy_ms, busy_s = measurement.measure_usage(make_changes, 1, SETTLE_S)["leader"]
    measurement.wait_until_served(measurement.healthy_hosts())
    return (busy_ms - busy_s * idle_ms / idle_s) / count


def measure_system(create_system, options):
    """Returns {kind of change: CPU milliseconds per change}."""
    with contextlib.ExitStack() as stack:
        system = create_system(stack, Catalog(options.hosts))
        print(f"bench leader_cost: {type(system).__name__}", file=sys.stderr, flush=True)
        system.start_servers()
        measurement = Measurement(stack, system, 0)
        if isinstance(system, SeparateDns):
            measurement.resolvers = [stack.enter_context(contextlib.closing(Resolver(system, DNS_ADDRESS)))]
        measurement.run_start()
        term = system.term()
        costs = {}
        for workload, (kind, per_s, positions) in WORKLOADS.items():
            if workload not in options.workloads:
                continue
            if workload == "cold":
                time.sleep(COLD_S - IDLE_S)
            count = options.hosts if workload == "cold" else options.changes
            costs[f"{kind}, {per_s} changes per second"] = measure_changes(measurement, count, per_s, positions)
        if system.term() != term:
            raise Failed("the leader has changed; repeat the run on an idle machine")
        return costs


def main():
    parser = argparse.ArgumentParser(prog="bench leader_cost", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--hosts", type=int, default=100, choices=range(SMALL_INSTANCES, 161, SMALL_INSTANCES), help="default: %(default)s")
    parser.add_argument("--changes", type=int, default=500, help="for each figure that is not cold; default: %(default)s")
    parser.add_argument("--workloads", type=parse_list(WORKLOADS), default=",".join(WORKLOADS), help="default: %(default)s")
    parser.add_argument("--consul", metavar="PROGRAM", help="also measure Consul")
    parser.add_argument("--json", metavar="FILE", help="write the figures")
    options = parser.parse_args()
    if not 1 <= options.changes <= options.hosts * VERSIONS // 4:
        parser.error(f"--changes must be between 1 and {options.hosts * VERSIONS // 4}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    figures = Figures("The services have no health checks, and nginx has `sites off`.",
                      "Consul's agents have `retry_interval: 1s` and no update check.")
    try:
        consul = measure_system(functools.partial(Consul, program=options.consul), options) if options.consul else {}
        for leader, system in ("with DNS", Hivemind), ("without DNS", SeparateDns):
            for kind, cost_ms in measure_system(system, options).items():
                figures.add(f"leader {leader}: {kind}", cost_ms, "ms", None, "consul" if consul else None, consul.get(kind))
    except (Failed, OSError, subprocess.SubprocessError) as failure:
        print(f"bench leader_cost: measurement failed: {failure}", file=sys.stderr)
        return 1
    print(figures.table())
    if options.json:
        figures.write(options.json)
    return 0


if __name__ == "__main__":
    sys.exit(main())
