"""Bundled plugins that use only the public API: they compile against the installed headers alone, and their shared
objects need no symbol that these headers do not declare."""

import pathlib
import re
import shutil
import subprocess
import tempfile

import pytest

from cluster import BUILD
from paths import ROOT, find_modules
from plugin_builds import FLAGS, find_private_symbols, install_headers, read_introspection

PLUGINS = ["autoscaler", "dc", "store", "vip"]


def find_compile_errors(stage, sources):
    """Compiles the sources with only `stage` on the include path. Returns the compiler's error messages."""
    result = subprocess.run(["cc", *FLAGS, "-fsyntax-only", *sources], cwd=stage, capture_output=True, text=True, check=False)
    return [] if result.returncode == 0 else re.findall(r".*error.*", result.stderr) or [result.stderr]


def find_violations(name, target):
    with tempfile.TemporaryDirectory() as directory:
        stage = pathlib.Path(directory)
        install_headers(stage)
        folder = find_modules()[name]
        shutil.copytree(folder, stage / folder.relative_to(ROOT), ignore=shutil.ignore_patterns("tests"))
        # A source outside the plugin's folder is missing in the copy, which is a compile error.
        sources = [pathlib.Path(source).resolve().relative_to(ROOT)
                   for group in target["target_sources"] for source in group.get("sources", [])]
        private = find_private_symbols(stage, BUILD / "modules" / f"{name}.so")
        return find_compile_errors(stage, sources) + ([f"{name}.so uses private symbols: {' '.join(private)}"] if private else [])


@pytest.mark.quick
@pytest.mark.sanitized
def test_plugins_use_only_the_public_api():
    targets = {target["name"]: target for target in read_introspection("targets")}
    built = [name for name in PLUGINS if f"hm_module_{name}" in targets]
    assert built == [name for name in PLUGINS if (BUILD / "modules" / f"{name}.so").exists()], built
    violations = [line for name in built for line in find_violations(name, targets[f"hm_module_{name}"])]
    assert not violations, "\n" + "\n".join(violations)


@pytest.mark.plain
@pytest.mark.parametrize("command", ["cc -std=c11 -x c", "cc -std=gnu11 -x c", "c++ -std=gnu++11 -x c++", "c++ -x c++"])
def test_headers_compile_as_c11_and_cpp(command):
    with tempfile.TemporaryDirectory() as directory:
        stage = pathlib.Path(directory)
        install_headers(stage)
        includes = "".join(f"#include <hivemind/{header.name}>\n" for header in sorted(stage.glob("include/hivemind/*.h")))
        subprocess.run([*command.split(), "-D_GNU_SOURCE", "-Iinclude", "-fsyntax-only", "-"], input=includes, cwd=stage, text=True, check=True)


@pytest.mark.quick
@pytest.mark.sanitized
def test_private_uses_are_detected():
    with tempfile.TemporaryDirectory() as directory:
        stage = pathlib.Path(directory)
        install_headers(stage)
        (stage / "header.c").write_text('#include "core/node/node.h"\n')
        assert "core/node/node.h" in find_compile_errors(stage, ["header.c"])[0]
        (stage / "symbol.c").write_text("#include <hivemind/module.h>\nvoid *hm_private(void *);\n"
                                        "void *get_state(struct hm_module_ctx *ctx) { return hm_private(hm_module_state(ctx)); }\n")
        subprocess.run(["cc", *FLAGS, "-shared", "-fPIC", "symbol.c", "-o", "symbol.so"], cwd=stage, check=True)
        assert find_private_symbols(stage, stage / "symbol.so") == ["hm_private"]
