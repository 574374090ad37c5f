"""Measures large clusters with 17 services per host, and compares the figures with the goals for 10,000 machines.

The parts:
  simulated  whole nodes in one process, with the real answer builder and the real route builder. All scenarios run at
             the largest size. The other sizes measure only the costs, for the growth and for the plot, and
             100 machines also run `steady`.
  memory     real processes that load the catalog of the largest simulated cluster.
  real       real daemons, three control nodes with DNS, and nginx under requests. The same clusters are also simulated,
             so that the model can be compared with them.

The exit code is 1 if a measurement failed, and 3 if Hivemind had a fault, such as the removal of a healthy node."""

import argparse
import functools
import json
import os
import pathlib
import re
import resource
import signal
import subprocess
import sys
import tempfile

import fleet_plot
from demo import Failed
from figures import EXIT_FAULT, TURN_GOAL_MS, Figures
from fleet_processes import BATCH_HOSTS, BUSY_PERCENT_MAX, LOAD_S_MAX, measure_cluster, measure_exported_catalog
from fleet_simulation import SCENARIOS, simulate
from fleet_systems import SMALL_INSTANCES, CheckedHivemind, Consul
from paths import BUILD
from processes import busy_percent

PARTS = ["simulated", "memory", "real"]
BASE_SIZE = 100  # the growth of a cost is relative to this size
SIZE_MAX = 16000  # a cluster admits 16,384 machines, which include the servers
CONSUL_HOSTS_MAX, CONSUL_AGENT_MIB = 200, 60
GROUPS = {"leader": "the leader", "dns": "a DNS server", "nginx": "nginx"}
FAULTS = {"removals": "healthy nodes removed", "elections": "further elections",
          "regressions": "answers that went back in time", "timeouts": "timeouts and failed commands",
          "failed_requests": "failed requests"}
REAL_GOALS = {"large_leader_ms": 10, "large_follower_ms": 10, "large_nginx_ms": 10, "join_leader_ms": 10,
              "join_host_ms": 1, "latency_p99_ms": 50, "busy_percent": BUSY_PERCENT_MAX, "gone_s": 5, "host_mib": 2}
NO_CHECKS = "The services have no health checks, and nginx has `sites off`."
REAL_SETTING = "nginx has `sites off`. Only the real hosts of Hivemind have health checks: the default port check."
MEMORY_SETTING = "For the memory figures, the control nodes have `unresponsive_grace: 10m`, and no host is connected."

MODEL = """
The simulation:
- Every DNS server runs the real dns role, and every nginx node the real route builder. The thread's CPU time delays
  these nodes and the control nodes. The work of the DNS writer thread counts as work of the event loop.
- Operations that the simulation skips are charged at these calibrated costs, in microseconds:
  {costs}.
- The network has 1 ms of latency each way and 10 Gbit/s, and loses 0.5% of the datagrams. A disk syncs in 0.5 to 4 ms.
- As in the transport, a turn reads a limited amount of input, and a full socket buffer drops datagrams.
- A latency begins when the change is due, and ends with the turn in which the last server returns the change. The
  answers are read after every turn that writes them. Every scenario except `start` and `costs` has {rate} changes per second.
- Servers return a pushed change before its commit, so a latency need not include the commit.
The simulation omits:
- the CPU time of hosts (except for a sample of 20), health checks, and the report for which `hivemind announce` waits
- DNS queries, proxied requests, and other programs that compete for a server's CPU
- the cost of waking a sleeping process, of writing logs, and of the transport's tables with thousands of streams
- lost TCP segments, congestion, and the kernel's limits except the socket buffer for datagrams
- the transport's limit on queued bytes, which a mass start can reach
- virtual hosts, DNSSEC, zone transfers, lite clients, and the roles other than control, dns, nginx and host"""

REAL = """
The real processes share {processors} CPUs, which were {busy:.0f}% busy before the run, so their times are upper bounds. Hosts
start in batches, and run in the class SCHED_IDLE. The rate of changes is the highest tenth of --rate at which the CPUs
stay below {limit}% load. A machine that loses power is a process that
gets SIGSTOP; its backends keep responding, so its failure causes no failed request. The latency is that of 20 services
with one instance each, and includes the polling. One change is timed at a time, so a stall yields only one sample."""


def parse_list(choices):
    def parse(text):
        unknown = set(text.split(",")) - set(choices)
        if unknown:
            raise argparse.ArgumentTypeError(f"unknown: {', '.join(unknown)}; use {', '.join(choices)}")
        return text.split(",")
    return parse


def parse_sizes(text):
    sizes = sorted({int(word) for word in text.split(",")})
    if any(size % SMALL_INSTANCES or not 2 * SMALL_INSTANCES <= size <= SIZE_MAX for size in sizes):
        raise argparse.ArgumentTypeError(
            f"a size must be a multiple of {SMALL_INSTANCES}, from {2 * SMALL_INSTANCES} to {SIZE_MAX}")
    return sizes


def parse():
    parser = argparse.ArgumentParser(prog="bench fleet", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", type=parse_list(PARTS), default=PARTS, help="default: all")
    parser.add_argument("--sizes", type=parse_sizes, default="100,300,1000,3000,10000",
                        help="hosts of the simulated clusters; default: %(default)s")
    parser.add_argument("--real-sizes", type=parse_sizes, default="100,1000",
                        help="hosts of the real clusters; default: %(default)s")
    parser.add_argument("--scenarios", type=parse_list(SCENARIOS), default=SCENARIOS,
                        help=f"default: {', '.join(SCENARIOS)}. The real part has start, costs, steady and rack")
    parser.add_argument("--servers", type=int, default=10, help="simulated DNS servers, and nginx nodes; default: 10")
    parser.add_argument("--rate", type=int, default=200, help="changes per second; default: 200")
    parser.add_argument("--slowdown", type=int, default=1, help="simulate CPUs that are so many times slower")
    parser.add_argument("--control-share", type=int, default=100, metavar="PERCENT",
                        help="the share of a core that each real control node gets; default: 100")
    parser.add_argument("--start-group", type=int, default=BATCH_HOSTS, metavar="HOSTS",
                        help="real hosts that start together; default: %(default)s")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--consul", metavar="PROGRAM", help="also compare the real part with Consul")
    parser.add_argument("--json", metavar="FILE", help="write the tables and all figures")
    parser.add_argument("--plot", metavar="FILE", help="write the costs by cluster size as SVG")
    parser.add_argument("--own-network", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.parts != ["simulated"] and not options.own_network:
        parser.error("cannot create a network namespace for the real processes; run as root, or use --parts simulated")
    if "memory" in options.parts and "simulated" not in options.parts:
        parser.error("the part `memory` loads the catalog of the part `simulated`; select both")
    if not 1 <= options.control_share <= 100 or options.start_group < 1:
        parser.error("--control-share must be from 1 to 100, and --start-group must be at least 1")
    if options.consul and "real" not in options.parts:
        parser.error("--consul requires the part `real`")
    if options.plot and not ("simulated" in options.parts and "costs" in options.scenarios):
        parser.error("--plot requires the part `simulated` and the scenario `costs`")
    return options


# ---- measuring ----

def print_progress(what, figures):
    words = " ".join(f"{name}={value:.4g}" for name, value in figures.items() if name != "scenario")
    print(f"{what}, {figures['scenario']}: {words}", file=sys.stderr, flush=True)


def run_simulation(options, size, scenarios, *arguments):
    return simulate(size, ["start", *scenarios], "--rate", options.rate, "--seed", options.seed, *arguments,
                    progress=functools.partial(print_progress, f"{size} simulated hosts"))


def run_processes(options, size, create_system, name):
    return measure_cluster(create_system, size, options,
                           functools.partial(print_progress, f"{size} real hosts of {name}"))


def consul_size(options):
    """Returns the largest size at which Consul fits into the available memory."""
    available_mib = int(re.search(r"MemAvailable:\s+(\d+)", pathlib.Path("/proc/meminfo").read_text())[1]) // 1024
    fitting = min(available_mib, 16 << 10) // CONSUL_AGENT_MIB // SMALL_INSTANCES * SMALL_INSTANCES
    return min(CONSUL_HOSTS_MAX, fitting, options.real_sizes[-1])


def measure(options, results):
    """Adds {part: {size: {scenario: {figure: value}}}} to `results`."""
    costs = {"costs"} & set(options.scenarios)
    servers = ["--dns", options.servers, "--nginx", options.servers, "--slowdown", options.slowdown]
    if "simulated" in options.parts:
        for size in options.sizes[:-1]:
            scenarios = costs | ({"steady"} & set(options.scenarios) if size == BASE_SIZE else set())
            if scenarios:
                results["simulated"][size] = run_simulation(options, size, scenarios, *servers)
        size = options.sizes[-1]
        with tempfile.TemporaryDirectory(prefix="bench-fleet-", dir=BUILD) as exported:
            export = ["--export", exported] if "memory" in options.parts else []
            results["simulated"][size] = run_simulation(options, size, options.scenarios, *servers, *export)
            if export:
                results["memory"][size] = {"memory": measure_exported_catalog(pathlib.Path(exported), size)}
                print_progress(f"the catalog of {size} hosts", results["memory"][size]["memory"])
    hivemind = functools.partial(CheckedHivemind, changes_max=options.rate * LOAD_S_MAX)
    for size in options.real_sizes if "real" in options.parts else []:
        results["real"][size] = run_processes(options, size, hivemind, "Hivemind")
        rate = results["real"][size].get("steady", {}).get("changes_per_s", options.rate)
        results["model"][size] = run_simulation(options, size, results["real"][size], "--control-dns", "--dns", 0,
                                                "--nginx", 1, "--rate", max(1, round(rate)))
    if options.consul:
        size = consul_size(options)
        if size not in results["real"]:
            results["real"][size] = run_processes(options, size, hivemind, "Hivemind")
        results["consul"][size] = run_processes(options, size, functools.partial(Consul, program=options.consul), "Consul")


# ---- the tables ----

def longest_turn_ms(figures):
    return max(figures[f"turn_{kind}_ms"] for kind in ("control", "dns", "nginx"))


def add_faults(table, results):
    """Adds a row for each kind of fault in all scenarios, and a row for each scenario that has such a fault."""
    for fault, name in FAULTS.items():
        counts = {scenario: figures[fault] for scenario, figures in results.items() if fault in figures}
        if counts:
            table.add(f"{name}, in {len(counts)} scenarios", sum(counts.values()), "", 0)
        for scenario, count in counts.items():
            if count:
                table.add(f"  {name}, in the scenario {scenario}", count, "", 0)


def add_cost_goals(table, costs, base):
    # A cost is a difference from an idle period. A negative cost is noise, and must not meet a goal.
    costs = {name: None if name.endswith("_ms") and value <= 0 else value for name, value in costs.items()}
    for group, name in GROUPS.items():
        table.add(f"CPU of a change to a service of 20, on {name}", costs[f"small_{group}_ms"], "ms", times=3 if base else None,
                  peer=base and f"{BASE_SIZE} machines", peer_value=base and base[f"small_{group}_ms"])
    for group, name in GROUPS.items():
        table.add(f"CPU of a change to the service on every host, on {name}", costs[f"large_{group}_ms"], "ms",
                  10 if group == "leader" else 1)
    table.add("CPU of a join, on the leader", costs["join_leader_ms"], "ms", 10)


def add_steady_costs(table, steady, base):
    for group, name in GROUPS.items():
        figure = f"{group}_ms_per_s"
        table.add(f"CPU per second of steady changes, on {name}", steady[figure], "ms", times=2 if base else None,
                  peer=base and f"{BASE_SIZE} machines", peer_value=base and base[figure])


def goals_table(results):
    size = max(results["simulated"])
    simulated = results["simulated"][size]
    table = Figures(NO_CHECKS, MEMORY_SETTING) if results["memory"] else Figures(NO_CHECKS)

    def add(scenario, figure, name, unit, goal=None):
        if figure in simulated.get(scenario, {}):
            table.add(name, simulated[scenario][figure], unit, goal)
    add("steady", "latency_p50_ms", "a change reaches the last DNS server and nginx, p50", "ms")
    add("steady", "latency_p99_ms", "a change reaches the last DNS server and nginx, p99", "ms", 20)
    add("steady", "latency_max_ms", "a change reaches the last DNS server and nginx, max", "ms")
    add("steady", "committed_s", "the steady changes end: all are committed", "s")
    if latencies := [figures["latency_p99_ms"] for figures in simulated.values() if "latency_p99_ms" in figures]:
        table.add("a change reaches the last DNS server and nginx, p99 in the worst scenario", max(latencies), "ms")
    base = results["simulated"].get(BASE_SIZE, {}) if size > BASE_SIZE else {}
    if "costs" in simulated:
        add_cost_goals(table, simulated["costs"], base.get("costs"))
    if "steady" in simulated:
        add_steady_costs(table, simulated["steady"], base.get("steady"))
    for scenario, name in ("steady", "steady changes"), ("snapshot", "steady changes and a snapshot"):
        if scenario in simulated:
            table.add(f"longest turn of an event loop during {name}", longest_turn_ms(simulated[scenario]), "ms", TURN_GOAL_MS)
    table.add("longest turn of an event loop in any scenario",
              max(longest_turn_ms(simulated[scenario]) for scenario in SCENARIOS if scenario in simulated), "ms")
    for scenario, name, goal in ("rack", "a rack", 5), ("third", "a third of the machines", 5):
        add(scenario, "gone_s", f"{name} loses power: clients leave the instances that have healthy siblings", "s", goal)
        add(scenario, "removed_s", f"  {scenario}: removed, or retained by the removal brake", "s")
        add(scenario, "failed_hosts", f"  {scenario}: failed hosts", "")
        add(scenario, "braked_hosts", f"  {scenario}: hosts that the removal brake retains", "")
        add(scenario, "unbraked_hosts", f"  {scenario}: hosts that the removal brake should retain, but does not", "", 0)
        add(scenario, "lapsed_marks", f"  {scenario}: hosts whose mark lapses before their removal", "", 0)
        add(scenario, "elections", f"  {scenario}: elections", "", 0)
        add(scenario, "removals", f"  {scenario}: healthy nodes removed", "", 0)
        add(scenario, "turn_control_ms", f"  {scenario}: longest turn of a control node", "ms", TURN_GOAL_MS)
        add(scenario, "released_s", f"  {scenario}: all are out of DNS and nginx", "s")
    add("deploy", "served_s", "all hosts change within a second: all changes are served", "s", 6)
    add("deploy", "committed_s", "  deploy: all changes are committed", "s")
    add("tags", "received_s", "all hosts change a tag within a second: every catalog has the tags", "s")
    add("start", "served_s", "all machines start within 10 s: all are served", "s", 60)
    add("outage", "elected_s", "the control plane returns after 60 s: a leader is elected", "s")
    add("outage", "committed_s", "  all changes are committed", "s")
    add_faults(table, simulated)
    add("servers", "dns_ready_s", "a new DNS server is ready", "s", 5)
    add("outage", "dns_current_s", "a DNS server restarts during an outage, and has the catalog of its peers", "s")
    add("servers", "nginx_ready_s", "a new nginx is ready", "s", 5)
    for memory in results["memory"].get(size, {}).values():
        table.add("private memory of a control node (idle process, same catalog)", memory["control_mib"], "MiB", 256)
        table.add("private memory of a DNS server (idle process, same catalog)", memory["dns_mib"], "MiB", 256)
        table.add("private memory of nginx's node (idle process, same catalog)", memory["nginx_mib"], "MiB")
    real_size = max(results["real"], default=None)
    if "steady" in results["real"].get(real_size, {}):
        table.add(f"private memory of a host (the largest of {real_size} real hosts)",
                  results["real"][real_size]["steady"]["host_mib"], "MiB", 2)
    return table


def comparison_table(own, other, peer):
    """Returns the figures that a real cluster has, beside those of another cluster."""
    operations = {"idle": "CPU per idle second", "small": "CPU of a change to a service of 20",
                  "large": "CPU of a change to the service on every host", "join": "CPU of a join"}
    groups = {"leader": "the leader", "follower": "a follower", "nginx": "nginx", "host": "a host"}
    rows = [("costs", f"{operation}_{group}_ms", f"{what}, on {where}", "ms")
            for operation, what in operations.items() for group, where in groups.items()
            if group != "host" or operation in ("idle", "join")]
    rows += [("start", "served_s", "all hosts are served", "s"),
             ("start", "busy_percent", "load of the CPUs without changes", "%"),
             ("steady", "changes_per_s", "changes per second that the benchmark achieved", ""),
             ("steady", "busy_percent", "load of the CPUs at that rate", "%"),
             ("steady", "latency_p50_ms", "a change reaches the last server, p50", "ms"),
             ("steady", "latency_p99_ms", "a change reaches the last server, p99", "ms"),
             ("steady", "latency_max_ms", "a change reaches the last server, max", "ms"),
             ("steady", "turn_ms", "longest turn of an event loop since the start", "ms"),
             ("rack", "gone_s", "a rack loses power: clients leave its instances", "s"),
             ("rack", "removed_s", "a rack loses power: removed", "s"),
             ("steady", "server_mib", "private memory of a control node with DNS", "MiB"),
             ("steady", "nginx_mib", "private memory of nginx's node", "MiB"),
             ("steady", "host_mib", "private memory of a host, max", "MiB"),
             ("steady", "disk_mib", "data directory of a control node", "MiB")]
    table = Figures(REAL_SETTING)
    for scenario, figure, name, unit in rows:
        if figure in own.get(scenario, {}):
            value = other[scenario].get(figure)
            table.add(name, own[scenario][figure], unit, REAL_GOALS.get(figure),
                      peer=None if value is None else peer, peer_value=value)
    for fault, name in FAULTS.items():
        own_count, other_count = (sum(figures.get(fault, 0) for figures in results.values()) for results in (own, other))
        if fault in own["start"]:
            table.add(name, own_count, "", 0, peer=peer, peer_value=other_count)
    return table


def make_tables(results):
    """Returns {title: Figures}."""
    tables = {}
    if results["simulated"]:
        tables[f"The goals for 10,000 machines, measured at {max(results['simulated'])} simulated hosts"] = goals_table(results)
    for size, model in results["model"].items():
        tables[f"{size} real hosts, beside their simulation"] = comparison_table(results["real"][size], model, "simulated")
    for size, consul in results["consul"].items():
        tables[f"{size} real hosts, beside Consul"] = comparison_table(results["real"][size], consul, "consul")
    return tables


def list_faults(results):
    """Describes Hivemind's faults in all clusters, including the sizes that have no table."""
    return [f"{name}: {figures[fault]} ({part}, {size} hosts, scenario {scenario})"
            for part in ("simulated", "real", "model") for size, run in results[part].items()
            for scenario, figures in run.items() for fault, name in FAULTS.items() if figures.get(fault)]


def print_method(results, options, busy):
    runs = [*results["simulated"].values(), *results["model"].values()]
    if runs:
        costs = ", ".join(f"{name.removesuffix('_us')} {value:.3g}" for name, value in runs[-1]["calibration"].items()
                          if name != "scenario")
        print(MODEL.format(costs=costs, rate=options.rate))
    if results["real"]:
        print(REAL.format(processors=os.cpu_count(), busy=busy, limit=BUSY_PERCENT_MAX))


def write_files(results, tables, options):
    if options.json:
        document = {"tables": {title: table.rows for title, table in tables.items()}, "figures": results}
        pathlib.Path(options.json).write_text(json.dumps(document, indent=2) + "\n", encoding="utf-8")
    if options.plot and results["simulated"]:
        simulated, real = ({size: run["costs"] for size, run in results[part].items()} for part in ("simulated", "real"))
        pathlib.Path(options.plot).write_text(fleet_plot.draw(simulated, real), encoding="utf-8")


def main():
    options = parse()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    sys.setswitchinterval(0.0005)  # the threads that make the load must not delay the thread that measures latency
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    results, busy, code = {part: {} for part in ("simulated", "memory", "real", "model", "consul")}, busy_percent(), 0
    try:
        measure(options, results)
    except (Failed, OSError, subprocess.SubprocessError) as failed:
        print(f"bench fleet: measurement failed, so the tables are incomplete: {failed}", file=sys.stderr)
        code = 1
    tables = make_tables(results)
    for title, table in tables.items():
        print(f"\n{title}\n\n{table.table()}")
    print_method(results, options, busy)
    write_files(results, tables, options)
    for fault in list_faults(results):
        print(f"bench fleet: {fault}", file=sys.stderr)
        code = code or EXIT_FAULT
    return code


if __name__ == "__main__":
    sys.exit(main())
