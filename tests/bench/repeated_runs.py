"""Runs a benchmark several times, and prints the median and the range of each figure. `./build.sh bench NAME --runs N`
calls this script. The benchmark must write the rows of figures.py to the file that its option --json names, either as
a list or as {"tables": {title: rows}}."""

import argparse
import json
import pathlib
import statistics
import subprocess
import sys
import tempfile

from figures import EXIT_FAULT, align, text

NUMBERS = ("value", "peer_value", "ratio")


def summarize(runs):
    """Combines the rows of several runs. Each number becomes its median, and KEY_range has its minimum and maximum. A ratio
    is computed within each run, and a goal is met only if every run meets it."""
    groups = {}
    for rows in runs:
        for row in rows:
            groups.setdefault((row["name"], row["unit"], row["peer"]), []).append(row)
    combined = []
    for (name, unit, peer), rows in groups.items():
        results = [row["met"] for row in rows if row["met"] is not None]
        summary = {"name": name, "unit": unit, "peer": peer, "met": all(results) if results else None,
                   "runs": sum(row["value"] is not None for row in rows)}
        for key in NUMBERS:
            values = [row[key] for row in rows if row[key] is not None]
            summary[key] = statistics.median(values) if values else None
            summary[f"{key}_range"] = [min(values), max(values)] if values else None
        combined.append(summary)
    return combined


def format_number(row, key):
    if row[key] is None:
        return ""
    return f"{text(row[key])} ({' to '.join(map(text, row[f'{key}_range']))})"


def format_table(rows):
    head = ["metric", "median (range)", "unit", "runs", "met in all", "peer", "peer median (range)", "ratio (range)"]
    cells = [[row["name"], format_number(row, "value"), row["unit"], str(row["runs"]),
              {None: "", True: "yes", False: "NO"}[row["met"]], row["peer"] or "",
              format_number(row, "peer_value"), format_number(row, "ratio")] for row in rows]
    return align([head, *cells], numbers=(1, 3, 6, 7))


def print_summary(runs):
    """Prints the combined figures, and returns them in the shape of a single run."""
    if isinstance(runs[0], list):
        rows = summarize(runs)
        print(format_table(rows))
        return rows
    tables = {}
    for title in dict.fromkeys(title for run in runs for title in run["tables"]):
        print(f"\n{title}\n")
        tables[title] = print_summary([run["tables"].get(title, []) for run in runs])
    return {"tables": tables}


def main():
    parser = argparse.ArgumentParser(prog="./build.sh bench NAME", description=__doc__, allow_abbrev=False)
    parser.add_argument("--runs", type=int, required=True)
    parser.add_argument("--json", metavar="FILE", help="also write the combined figures to this file")
    script, *arguments = sys.argv[1:]
    options, arguments = parser.parse_known_args(arguments)
    if options.runs < 1:
        parser.error("--runs must be at least 1")
    runs, exit_code = [], 0
    with tempfile.TemporaryDirectory(prefix="hm-runs-") as directory:
        for number in range(1, options.runs + 1):
            print(f"== run {number} of {options.runs}", flush=True)
            file = pathlib.Path(directory, f"{number}.json")
            code = subprocess.run([script, *arguments, "--json", file], check=False).returncode
            exit_code = exit_code or code
            if code not in (0, EXIT_FAULT):
                sys.exit(f"bench: run {number} failed with exit code {code}, so there is no summary")
            if not file.exists():
                sys.exit("bench: cannot repeat this benchmark, because it has no option --json; run it without --runs")
            runs.append(json.loads(file.read_text()))
    print(f"== all {options.runs} runs")
    summary = print_summary(runs)
    if options.json:
        pathlib.Path(options.json).write_text(json.dumps(summary, indent=2) + "\n")
    return exit_code


if __name__ == "__main__":
    sys.exit(main())
