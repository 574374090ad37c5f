"""Reads the commands of the manual, for the tests that run them."""

import re
import textwrap

from paths import ROOT


def read_blocks(page, heading):
    """Returns the code blocks below a heading. A test unpacks the list, and so fails if the section gains a block."""
    text = (ROOT / "docs" / page).read_text(encoding="utf-8")
    section = re.search(rf"^(#+) {re.escape(heading)}\n(.*?)(?=^(?!\1#)#+ |\Z)", text, re.M | re.S)[2]
    blocks = []
    in_list = False
    for paragraph in section.strip("\n").split("\n\n"):
        if fenced := re.fullmatch(r" *```sh\n(.*)\n *```", paragraph, re.S):
            blocks.append(fenced[1])
        elif paragraph.startswith(" " * (8 if in_list else 4)):
            blocks.append(paragraph)
        elif not paragraph.startswith(" "):
            in_list = bool(re.match(r"\d+\. |- ", paragraph))
    return [textwrap.dedent(block) for block in blocks]
