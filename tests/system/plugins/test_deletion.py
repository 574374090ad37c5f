"""A tree without the folder of a plugin, and without its line in modules/meson.build or modules/dns/meson.build,
builds and works.

All tests share one copy of the tree and one build directory, so only the first test compiles everything."""

import contextlib
import json
import re
import subprocess
import sys

import pytest

from plugin_deletion import deleted, run, scratch_tree

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.exclusive]

OPTIONAL_MODULES = ["autoscaler", "consul", "containers", "dc", "names", "store", "vip"]


def find_dependents(tree, folder):
    """Returns the files that include or import a file of the deleted folder. The build misses fuzzers and scripts."""
    uses = [rf'#include "modules/\w+/{folder.name}/', *(rf"(from|import) {script.stem}\b" for script in folder.glob("tests/*.py"))]
    pattern = re.compile(rf"^\s*({'|'.join(uses)})", re.M)
    return [str(path.relative_to(tree)) for top in tree.iterdir() if top.name != "build" for path in top.rglob("*")
            if path.suffix in (".c", ".h", ".py") and pattern.search(path.read_text())]


def check_deletion(names, target):
    tree = scratch_tree()
    for name in names:
        with deleted(tree, name) as folder:
            assert not (dependents := find_dependents(tree, folder)), f"these files need the module {name}: {dependents}"
    with contextlib.ExitStack() as stack:
        for name in names:
            stack.enter_context(deleted(tree, name))
        run(tree, "ninja", "-C", "build", target)
        run(tree, sys.executable, "-m", "pytest", "tests/system/test_smoke.py")
        for name in names:
            run(tree, "tests/python.sh", "-c", f"import plugin_deletion; plugin_deletion.check_commands({name!r})")


def test_module_selection_is_validated():
    tree = scratch_tree()

    def configure(modules):
        return subprocess.run(["meson", "setup", "--reconfigure", "build", f"-Dmodules={modules}"], cwd=tree,
                              capture_output=True, text=True, check=False)

    try:
        for modules, error in ("http,nonsense", 'unknown module "nonsense"'), ("consul", 'requires module "http"'):
            result = configure(modules)
            assert result.returncode != 0 and error in result.stdout, result.stdout[-1000:]
        assert configure("vip").returncode == 0
        targets = {target["name"] for target in json.loads((tree / "build/meson-info/intro-targets.json").read_text())}
        assert {"hm_module_vip", "hm_module_host"} <= targets and not {"hm_module_http", "hm_module_store"} & targets
    finally:
        assert configure("all").returncode == 0


def test_the_product_works_without_any_optional_module():
    check_deletion(OPTIONAL_MODULES, "product")


@pytest.mark.long
@pytest.mark.parametrize("name", OPTIONAL_MODULES)
def test_the_tree_builds_without_each_module(name):
    check_deletion([name], "all")  # also the tests, the simulator, the benchmarks and the static program
