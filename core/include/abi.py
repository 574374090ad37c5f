#!/usr/bin/env python3
"""The interface of modules is what the headers of hivemind/ say, comments aside. For each number that a
node still loads, tests/abi/NUMBER has them as they were.

  abi.py HEADER..         fails when these are others than those of their number: part of every build
  abi.py --freeze         keeps the headers under a new number
  abi.py --freeze again   the same for a number that no release has had yet

tests/system/plugins/test_abi.py looks whether the older ones still hold."""

import pathlib
import re
import shutil
import sys

HERE = pathlib.Path(__file__).resolve().parent
FROZEN = HERE.parents[1] / "tests" / "abi"
NAMES = re.findall(r"'hivemind/(\w+\.h)'", (HERE / "meson.build").read_text(encoding="utf-8"))


def said(path):
    """A header without comments and blanks, and without the oldest number that loads, which is no part of the interface."""
    text = re.sub(r"/\*.*?\*/|#define HM_ABI_OLDEST \d+u", " ", path.read_text(encoding="utf-8"), flags=re.S)
    return " ".join(text.split())


def number():
    text = (HERE / "hivemind" / "abi.h").read_text(encoding="utf-8")
    return re.search(r"#define HM_ABI +(\d+)u", text).group(1)


def differing():
    kept = FROZEN / number()
    return [name for name in NAMES if not (kept / "hivemind" / name).exists()
            or said(kept / "hivemind" / name) != said(HERE / "hivemind" / name)]


def main():
    kept = FROZEN / number()
    if "--freeze" in sys.argv:
        if kept.exists() and differing() and sys.argv[-1] != "again":
            sys.exit(f"abi.py: number {number()} has other headers already: raise HM_ABI, "
                     "or add `again` if no release has had it")
        (kept / "hivemind").mkdir(parents=True, exist_ok=True)
        for name in NAMES:
            shutil.copy(HERE / "hivemind" / name, kept / "hivemind" / name)
    elif differing():
        sys.exit(f"the interface of modules has changed ({', '.join(differing())}), and its number is "
                 f"still {number()}: raise HM_ABI in hivemind/abi.h and run "
                 "core/include/abi.py --freeze (with `again`, and the old number, if no release has had it)")


if __name__ == "__main__":
    main()
