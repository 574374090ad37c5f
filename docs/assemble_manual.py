#!/usr/bin/env python3
"""Usage: assemble_manual.py OUTPUT DEPFILE

Copies the pages and images below docs/ to the directory OUTPUT, with the same folder structure. DEPFILE tells ninja
to run the script again when a page is changed, added or removed.
"""

import pathlib
import shutil
import sys

SOURCE = pathlib.Path(__file__).resolve().parent
SUFFIXES = (".md", ".png", ".svg")


def copy_pages(output):
    """Returns the files and folders that the result depends on."""
    pages = sorted(path for path in SOURCE.rglob("*") if path.suffix in SUFFIXES)
    for page in pages:
        copy = output / page.relative_to(SOURCE)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(page, copy)
    return pages + sorted({page.parent for page in pages})


def main():
    output, depfile = map(pathlib.Path, sys.argv[1:3])
    shutil.rmtree(output, ignore_errors=True)
    inputs = copy_pages(output)
    depfile.write_text(f"{output}: " + " ".join(str(path).replace(" ", "\\ ") for path in inputs) + "\n")


if __name__ == "__main__":
    main()
