"""The compiler and the language standard of the product, as its binaries record them. The tests have their own PATH, in which
the name of the compiler could resolve to another program."""

import re

import pytest

from paths import BUILD
from producers import read_producers

pytestmark = [pytest.mark.quick, pytest.mark.no_coverage]


def test_the_configured_compiler_has_compiled_every_binary_as_c23():
    configured = re.findall(r"\b\d+\.\d+\.\d+\b", (BUILD / ".compiler").read_text())
    for path in [BUILD / "bin/hivemind", BUILD / "bin/hivemind-lite", *BUILD.glob("modules/*.so"), *BUILD.glob("ngx_hivemind/*.so")]:
        for producer in read_producers(path):
            # clang does not record the standard.
            found = re.match(r"(?P<gcc>GNU C23 )|.*clang version ", producer)
            assert found, f"{path}: {producer}"
            version = re.match(r"[\d.]+", producer[found.end():])[0]
            assert version in configured and int(version.split(".")[0]) >= (16 if found["gcc"] else 22), f"{path}: {producer}"
