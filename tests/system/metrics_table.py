"""Reads the generated metrics reference, and checks that it lists the metrics that a node reports."""

import re

from cluster import BUILD

DOCUMENT = BUILD / "docs/help/reference/metrics.md"


def documented():
    """Returns {name: (type, description)}."""
    rows = re.findall(r"^\| `(\w+)` \| (\w+) \| [^|]* \| ([^|]*) \|$", DOCUMENT.read_text(), re.M)
    assert len(rows) > 20, f"{DOCUMENT} has too few metrics"
    return {name: (kind, what) for name, kind, what in rows}


def check(text):
    """Asserts that the reference describes each metric of the scrape `text`. Returns the metric names."""
    helps = dict(re.findall(r"^# HELP (\w+) (.*)$", text, re.M))
    types = dict(re.findall(r"^# TYPE (\w+) (.*)$", text, re.M))
    table = documented()
    for name, kind in types.items():
        assert name in table, f"add a row for {name} to docs/reference/metrics.md, or to its module's README.md"
        assert table[name] == (kind, helps[name]), (name, table[name], kind, helps[name])
    return set(types)
