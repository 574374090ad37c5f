"""Renders commands and their actual output as an SVG terminal picture for the README."""

import re
import textwrap
from xml.sax.saxutils import escape

COLUMNS = 118
CHARACTER, LINE, EDGE = 7.23, 17, 16  # pixels, at a font size of 12
# What differs from run to run. A picture stays as it is when nothing else has changed.
VOLATILE = r"hm1-\w+|(?<=log index )\d+|(under )?\d+ ms"
STYLE = ("text { font: 12px ui-monospace, SFMono-Regular, Menlo, Consolas, 'DejaVu Sans Mono', monospace; fill: #b6c2bc; "
         "white-space: pre; } .typed { fill: #fff; font-weight: 600; } .prompt { fill: #57a88c; }")


def draw(session):
    """The picture of a list of (command, what it said)."""
    rows = []
    for command, expected in session:
        rows.append(f'<tspan class="prompt">$</tspan> <tspan class="typed">{escape(command)}</tspan>')
        for line in expected.rstrip("\n").split("\n"):
            rows += map(escape, textwrap.wrap(line, COLUMNS, subsequent_indent=" " * 19, break_on_hyphens=False) or [""])
        rows.append("")
    width, height = round(COLUMNS * CHARACTER + 2 * EDGE), (len(rows) - 1) * LINE + 2 * EDGE
    text = "\n".join(f'<text x="{EDGE}" y="{EDGE + 12 + i * LINE}">{row}</text>' for i, row in enumerate(rows) if row)
    return (f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}">\n'
            f'<style>{STYLE}</style>\n<rect width="100%" height="100%" rx="8" fill="#111614"/>\n{text}\n</svg>\n')


def is_alike(picture, other):
    return re.sub(VOLATILE, "", picture) == re.sub(VOLATILE, "", other)
