"""Writes, reads and compares the table of behavior. In memory, a table is {row: {column: cell}}."""

import pathlib

from compare_situations import SITUATIONS

COMMITTED = pathlib.Path(__file__).with_name("behavior.md")
NO_CLIENT = "-"
# {column: width}. The widths are fixed, so that a changed cell changes only its own line.
NAME_COLUMN = {"Situation": 28}
REQUEST_COLUMNS = {"GET": 10, "POST": 10, "Sticky session": 14, "DNS": 27, "Alerts": 22}
CONNECTION_COLUMNS = {"Slow GET": 17, "Slow POST": 13, "Event stream": 13, "WebSocket": 13, "TCP": 13, "TCP, close=failing": 18}
COLUMNS = [*REQUEST_COLUMNS, *CONNECTION_COLUMNS]

PAGE = """\
# Behavior in ordinary situations

`./build.sh compare --update` writes this file; see [CONTRIBUTING.md](../../../CONTRIBUTING.md#compare-with-the-previous-release).
The tables record what happens, which is not always what should happen.

Each row has its own cluster: a control node, a DNS server, an nginx with the generated configuration, and the hosts h1 and h2. A
declared site leads to a service with an HTTP health check. The number after the name of a [situation](#situations) is the number
of instances. The first instance runs on h1. A dash means that the row has no such client, or that chance decides the cell.

## New requests and alerts

- **GET, POST:** short requests, two per second and one per second. `failures` means that some requests failed or took 15 seconds, and
  `down` that the last 15 requests failed.
- **Sticky session:** a session that began on h1 is `kept` on that host, has `moved`, or is `down` at the end.
- **DNS:** the different answers for the service in the order of their first appearance, and then the last answer.
- **Alerts:** the number and the kinds of the alerts that the webhook received, without the events for their ends.

{requests}

## Open connections

These connections to h1 are open when the situation begins. The slow requests get their responses after 30 seconds, or after a
drain. The application sends an event each second, the WebSocket's client sends a message each second, and the TCP connections are idle.

A connection is `kept`, is `cut`, or `hangs`: it stays open, but no longer works. A `retried` request got its response from another
attempt. The times count from the beginning of the situation.

{connections}

## Situations

{situations}
"""


def format_line(cells, widths):
    return "| " + " | ".join(cell.ljust(width) for cell, width in zip(cells, widths)) + " |"


def format_section(table, columns):
    header = {**NAME_COLUMN, **columns}
    lines = [header, ["-" * width for width in header.values()],
             *([row, *(table[row][column] for column in columns)] for row in SITUATIONS if row in table)]
    return "\n".join(format_line(cells, header.values()) for cells in lines)


def format_table(table):
    """Returns the page in Markdown. Omits the rows whose situations no longer exist."""
    descriptions = {row.partition("/")[0]: situation.play.__doc__ for row, situation in SITUATIONS.items() if row in table}
    return PAGE.format(requests=format_section(table, REQUEST_COLUMNS), connections=format_section(table, CONNECTION_COLUMNS),
                       situations="\n".join(f"- **{name}:** {text}" for name, text in descriptions.items()))


def parse_table(page):
    table, columns = {}, []
    for line in page.splitlines():
        if line.startswith("| ") and not line.startswith("| --"):
            row, *cells = (cell.strip() for cell in line.strip("|").split("|"))
            if row in NAME_COLUMN:
                columns = cells
            else:
                table.setdefault(row, {}).update(zip(columns, cells))
    return table


def list_differences(old, new):
    """Returns a line for each cell of `new` that differs in `old`, or that `old` lacks."""
    return [f"{row}, {column}: {old.get(row, {}).get(column, '(missing)')} -> {cell}"
            for row, cells in new.items() for column, cell in cells.items() if old.get(row, {}).get(column) != cell]
