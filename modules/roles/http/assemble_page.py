#!/usr/bin/env python3
"""assemble_page.py FILE: prints the web UI as the role http sends it, as one page with its scripts and styles."""

import base64
import hashlib
import pathlib
import re
import sys


def expand_includes(path):
    """Returns the text of a file, in which each line `/* include NAME */` is replaced with that file of the same directory."""
    return re.sub(r"^/\* include (\S+) \*/$", lambda match: path.with_name(match[1]).read_text(encoding="utf-8"),
                  path.read_text(encoding="utf-8"), flags=re.M)


def read_page(file):
    """The page with the hashes of its script and its style in its policy: a browser runs nothing else. The file has
    SCRIPT and STYLE in their place, so that a change of the page cannot leave old hashes."""
    text = expand_includes(pathlib.Path(file))
    for tag in ("script", "style"):
        bodies = re.findall(f"<{tag}>(.*?)</{tag}>", text, re.S)
        place = f"{tag}-src 'sha256-{tag.upper()}'"
        if len(bodies) != 1 or text.count(place) != 1:
            sys.exit(f"{file}: the page needs one <{tag}> without attributes, and {place} once, in its policy")
        digest = base64.b64encode(hashlib.sha256(bodies[0].encode()).digest()).decode()
        text = text.replace(place, f"{tag}-src 'sha256-{digest}'")
    return text.encode()


if __name__ == "__main__":
    sys.stdout.buffer.write(read_page(sys.argv[1]))
