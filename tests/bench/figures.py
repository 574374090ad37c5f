"""Formats benchmark results as a table and as JSON. Each row has Hivemind's value, the goal and the other program's
value."""

import json

EXIT_FAULT = 3  # the exit code of a benchmark whose figures are complete, but show a fault of Hivemind
TURN_GOAL_MS = 150  # for the longest turn of an event loop: half of the election timeout


class Figures:
    """A table of results. Lower values are better, unless a row is added with `more`."""

    def __init__(self, *settings):
        """`settings` describes each setting of the measured programs that is not a default, apart from names, addresses
        and paths."""
        self.settings = settings
        self.rows = []
        self.factors = []  # for each row: the goal as a multiple of the peer's value, or None

    def add(self, name, value, unit, goal=None, peer=None, peer_value=None, times=None, more=False):
        """Adds a row. `times` sets the goal as a multiple of the peer's value. `more` means that higher values are
        better. `value` is None if there is no result for Hivemind."""
        def rounded(number):
            return None if number is None else round(number, 3)
        ratio = value / peer_value if peer_value and value is not None else None
        if times is not None:
            goal = times * peer_value if peer_value else None
        met = None
        if goal is not None and value is not None:
            met = bool(value >= goal if more else value <= goal)
        self.factors.append(times)
        self.rows.append({
            "name": name, "unit": unit, "value": rounded(value), "peer": peer,
            "peer_value": rounded(peer_value), "ratio": rounded(ratio), "goal": rounded(goal),
            "met": met})

    def add_percentiles(self, name, values, unit, goal=None):
        """Adds rows for p50, p99 and the maximum. The goal applies to p99."""
        self.add(f"{name}, p50", percentile(values, 50), unit)
        self.add(f"{name}, p99", percentile(values, 99), unit, goal)
        self.add(f"{name}, max", max(values), unit)

    def table(self):
        head = ["metric", "value", "unit", "goal", "met", "peer", "peer value", "ratio"]
        cells = [[row["name"], text(row["value"]), row["unit"],
                  text(row["goal"]) + (f" ({factor:g}x)" if factor else ""),
                  {None: "", True: "yes", False: "NO"}[row["met"]], row["peer"] or "",
                  text(row["peer_value"]), text(row["ratio"])]
                 for row, factor in zip(self.rows, self.factors)]
        settings = "".join(f"\n- {setting}" for setting in self.settings) or " none"
        return f"{align([head, *cells], numbers=(1, 3, 6, 7))}\n\nSettings that are not defaults:{settings}"

    def write(self, path):
        with open(path, "w", encoding="utf-8") as file:
            json.dump(self.rows, file, indent=2)
            file.write("\n")


def align(lines, numbers):
    """Formats lists of cells as a table. The columns with the indexes in `numbers` are aligned to the right."""
    widths = [max(map(len, column)) for column in zip(*lines)]
    return "\n".join("  ".join(cell.rjust(width) if i in numbers else cell.ljust(width)
                               for i, (cell, width) in enumerate(zip(line, widths))).rstrip() for line in lines)


def text(number):
    if number is None:
        return ""
    return f"{number:.2f}" if number < 100 else f"{number:.0f}"


def percentile(values, percent):
    """Returns the percentile by the nearest-rank method."""
    ordered = sorted(values)
    return ordered[max(0, -(-len(ordered) * percent // 100) - 1)]
