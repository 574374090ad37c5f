"""Counts the false removals of machines that stall, and measures how long a failed machine is used, and remains a member.

Each scenario gets a new cluster of three servers and 40 hosts. Hivemind has its default settings.
A stall is SIGSTOP followed by SIGCONT. All systems get the same schedule of stalls, while services change five times per second.

  slow-hosts  four hosts stall independently for 1 to 3 s, and then run for 2 to 6 s
  hypervisor  one server and a third of the hosts stall together for 2 to 4 s, and then run for 5 to 8 s
  power       five hosts lose power, one after the other

The exit code is 1 if a measurement failed, and 3 if Hivemind removed a node that stalled."""

import argparse
import collections
import concurrent.futures
import contextlib
import functools
import operator
import random
import signal
import statistics
import subprocess
import sys
import threading
import time

from demo import Failed, until
from figures import EXIT_FAULT, Figures
from fleet_processes import TIMEOUT_S, Measurement, paced
from fleet_systems import PROBES, SERVICES, Catalog, Consul, Hivemind

HOSTS = 40
CHANGES_PER_S = 5
POLLS_PER_S = 10
FAILED_HOSTS = 5
FAILURE_GAP_S = 6  # three failures within 10 s would engage the removal brake
PHASE_S = 4  # a multiple of the probe intervals of both systems
WITNESS = 2  # this server never stalls

# Processes that stall together. The durations are ranges.
StallGroup = collections.namedtuple("StallGroup", "processes stalled_s running_s")


def group_slow_hosts(system):
    return [StallGroup([system.hosts[host]], (1, 3), (2, 6)) for host in range(4)]


def group_hypervisor(system):
    guests = [system.servers[0], *(system.hosts[host] for host in range(0, HOSTS, 3))]
    return [StallGroup(guests, (2, 4), (5, 8))]


ROWS = {"removals": ("false removals", "", 0),
        "missing": ("polls in which DNS lacks a running service", "%", None),
        "left_median": ("clients leave an instance that has a healthy sibling, median", "s", None),
        "left_max": ("clients leave an instance that has a healthy sibling, max", "s", None),
        "removed_median": ("removal, median", "s", None),
        "removed_max": ("removal, max", "s", None)}


def stall_repeatedly(group, choices, stop):
    while not stop.is_set():
        for duration_s, next_signal in (group.running_s, signal.SIGSTOP), (group.stalled_s, signal.SIGCONT):
            stop.wait(choices.uniform(*duration_s))
            for process in group.processes:
                process.send_signal(next_signal)


def change_services(measurement, choices, stop):
    for _ in paced(CHANGES_PER_S, stop):
        measurement.change(choices.randrange(PROBES, HOSTS), choices.randrange(SERVICES))


def poll_dns(resolver, stop):
    """Returns the percentage of polls in which one of the services with a single instance is missing."""
    polls = [all(resolver.ports(f"probe-{host}") for host in range(PROBES)) for _ in paced(POLLS_PER_S, stop)]
    return 100 * polls.count(False) / len(polls)


def measure_stalls(list_groups, measurement, options):
    system = measurement.system
    earlier = system.removed_at(WITNESS)
    groups, stop = list_groups(system), threading.Event()
    with concurrent.futures.ThreadPoolExecutor(len(groups) + 2) as pool:
        try:
            tasks = [pool.submit(stall_repeatedly, group, random.Random(f"{options.seed} {number}"), stop)
                     for number, group in enumerate(groups)]
            tasks.append(pool.submit(change_services, measurement, random.Random(options.seed), stop))
            polling = pool.submit(poll_dns, measurement.resolvers[WITNESS], stop)
            concurrent.futures.wait([*tasks, polling], options.seconds, concurrent.futures.FIRST_EXCEPTION)
        finally:
            stop.set()
    for task in tasks:
        task.result()
    measurement.wait_until_served(measurement.healthy_hosts())
    counts = (system.removed_at(WITNESS) - earlier).values()
    return {"removals": sum(counts), "missing": polling.result()}


def measure_detection(measurement, _options):
    """`web` runs on every host. A probe service has one instance, which DNS keeps until the removal."""
    resolver, left_s, removed_s = measurement.resolvers[WITNESS], [], []
    for host in range(FAILED_HOSTS):
        time.sleep(random.uniform(0, PHASE_S))  # the failure must not be in step with the probes
        began = time.monotonic()
        measurement.system.hosts[host].send_signal(signal.SIGSTOP)
        until(f"clients leave host{host}", lambda host=host: f"host{host}" not in resolver.ports("web"), TIMEOUT_S)
        left_s.append(time.monotonic() - began)
        until(f"the removal of host{host}", lambda host=host: not resolver.ports(f"probe-{host}"), TIMEOUT_S)
        removed_s.append(time.monotonic() - began)
        time.sleep(FAILURE_GAP_S)
    return {"left_median": statistics.median(left_s), "left_max": max(left_s),
            "removed_median": statistics.median(removed_s), "removed_max": max(removed_s)}


SCENARIOS = {"slow-hosts": functools.partial(measure_stalls, group_slow_hosts),
             "hypervisor": functools.partial(measure_stalls, group_hypervisor),
             "power": measure_detection}


def measure_scenario(create_system, scenario, options):
    """Returns values for some keys of ROWS."""
    with contextlib.ExitStack() as stack:
        system = create_system(stack, Catalog(HOSTS))
        print(f"bench stalls: {scenario}, {system.name}", file=sys.stderr, flush=True)
        system.start_servers()
        measurement = Measurement(stack, system, CHANGES_PER_S)
        measurement.run_start()
        return SCENARIOS[scenario](measurement, options)


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--scenarios", type=operator.methodcaller("split", ","), default=list(SCENARIOS), metavar="S,..")
    parser.add_argument("--seconds", type=int, default=120, help="duration of the stalls (default: 120)")
    parser.add_argument("--seed", type=int, default=1, help="selects the schedule of stalls (default: 1)")
    parser.add_argument("--consul", metavar="PROGRAM", help="also measure Consul")
    parser.add_argument("--json", metavar="FILE", help="write the figures")
    options = parser.parse_args()
    if not set(options.scenarios) <= SCENARIOS.keys():
        parser.error(f"invalid scenario: use {' or '.join(SCENARIOS)}")
    if options.seconds < 1:
        parser.error("--seconds must be at least 1")
    return options


def main():
    options = parse_options()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    figures = Figures("The services have no health checks, and nginx has `sites off`.",
                      "Consul's agents have `retry_interval: 1s` and no update check.")
    create_consul = functools.partial(Consul, program=options.consul)
    try:
        for scenario in options.scenarios:
            consul = measure_scenario(create_consul, scenario, options) if options.consul else {}
            for key, value in measure_scenario(Hivemind, scenario, options).items():
                name, unit, goal = ROWS[key]
                figures.add(f"{scenario}: {name}", value, unit, goal, "consul" if consul else None, consul.get(key))
    except (Failed, OSError, subprocess.SubprocessError) as failure:
        print(f"bench stalls: measurement failed: {failure}", file=sys.stderr)
        return 1
    print(figures.table())
    if options.json:
        figures.write(options.json)
    return EXIT_FAULT if any(row["met"] is False for row in figures.rows) else 0


if __name__ == "__main__":
    sys.exit(main())
