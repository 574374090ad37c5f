"""Measures how the cost of failure detection, idle traffic and gossip grows with the cluster, from 1,000 to
100,000 nodes: the engines run in virtual time (`tests/sim/scale`). The exponent e of y = c * n^e is fitted by
least squares over the logarithms; 0 means no growth. The results do not depend on the load of this machine,
except for the simulator's CPU time."""

import argparse
import math
import subprocess
import sys

from figures import Figures

SIZES = (1000, 3000, 10000, 30000, 100000)
FLAT = 0.02
LAWS = {"silent_detected_mean_ms": "mean time to detect a hung node",
        "idle_bytes_a_second": "idle traffic per node"}


def run(build, experiment, nodes, seed=1):
    done = subprocess.run([f"{build}/tests/sim/scale", experiment, str(nodes), str(seed)],
                          capture_output=True, text=True, check=False)
    rows = dict(line.split(" ", 1) for line in done.stdout.splitlines()
                if not line.startswith("BROKEN"))
    for line in done.stdout.splitlines():
        if line.startswith("BROKEN"):
            print(f"bench swim: experiment {experiment} with {nodes} nodes: {line}", file=sys.stderr)
    return {name: float(value) for name, value in rows.items()}


def slope(points, of=math.log):
    """Returns the least-squares slope of `of`(y) against log n, for the points (n, y)."""
    xs = [math.log(n) for n, _ in points]
    ys = [of(y) for _, y in points]
    mean_x, mean_y = sum(xs) / len(xs), sum(ys) / len(ys)
    return (sum((x - mean_x) * (y - mean_y) for x, y in zip(xs, ys)) /
            sum((x - mean_x) ** 2 for x in xs))


def measure(figures, build, limit):
    sizes = [n for n in SIZES if n <= limit]
    found = {}
    for n in sizes:
        print(f"-- {n} nodes", file=sys.stderr, flush=True)
        found[n] = run(build, "law", n)
        row = found[n]
        figures.add(f"{n} nodes: time to detect a hung node, mean", row["silent_detected_mean_ms"], "ms")
        figures.add(f"{n} nodes: time to detect a hung node, max of 20", row["silent_detected_worst_ms"], "ms", 2000)
        figures.add(f"{n} nodes: time to remove a hung node, one failure", row["silent_removed_ms"], "ms")
        figures.add(f"{n} nodes: idle traffic per node", row["idle_bytes_a_second"],
                    "B/s", 200)
        figures.add(f"{n} nodes: hops until an event reaches the last node", row["event_hops"], "hops")
        figures.add(f"{n} nodes: simulator memory per node", row["heap_bytes_a_node"], "bytes", 4096)
        figures.add(f"{n} nodes: control plane memory per member", row["list_bytes_a_member"],
                    "bytes", 256)
        figures.add(f"{n} nodes: CPU time for {row['simulated_seconds']:.0f} simulated seconds",
                    row["cpu_seconds"], "s", 600)
    for percent in 90, 95, 97:
        row = run(build, f"kill{percent}", sizes[0])
        figures.add(f"{sizes[0]} nodes: recovery after {percent}% of the nodes fail simultaneously",
                    row["whole_again_ms"], "ms")
    if len(sizes) > 1:
        for key, name in LAWS.items():
            exponent = slope([(n, found[n][key]) for n in sizes])
            figures.add(f"growth exponent: {name}", abs(exponent), "", FLAT)
        hops = slope([(n, found[n]["event_hops"]) for n in sizes], of=float)
        figures.add("additional hops per tenfold increase in nodes", hops * math.log(10), "hops")


def main():
    parser = argparse.ArgumentParser(prog="bench swim", description=__doc__)
    parser.add_argument("--json", metavar="FILE", help="also write the results to this file")
    parser.add_argument("--max-nodes", type=int, default=SIZES[-1], help="largest cluster size to simulate")
    parser.add_argument("--build", default="build", help="build directory")
    options = parser.parse_args()
    figures = Figures()
    measure(figures, options.build, options.max_nodes)
    print(figures.table())
    if options.json:
        figures.write(options.json)
    return 0


if __name__ == "__main__":
    sys.exit(main())
