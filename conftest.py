"""Configures pytest for the tests in tests/system and in the modules' folders. pytest.ini describes the markers."""

import functools
import json
import os
import pathlib
import sys

import pytest

ROOT = pathlib.Path(__file__).resolve().parent
BUILD = pathlib.Path(os.environ.get("HIVEMIND_BUILD") or ROOT / "build").resolve()
# Tests import the files of these folders by their plain names, as the scripts that tests/python.sh runs do.
IMPORT_PATH = [str(folder) for pattern in ("tests/system", "tests/system/*", "modules/*/*/tests", "tests/bench")
               for folder in sorted(ROOT.glob(pattern)) if folder.is_dir()]
NGINX_TEST_FOLDERS = ("tests/system/nginx/", "tests/system/model/")

sys.path[:0] = IMPORT_PATH
os.environ.update(HIVEMIND_BUILD=str(BUILD), PYTHONPATH=os.pathsep.join(IMPORT_PATH), PYTHONDONTWRITEBYTECODE="1")
if "HIVEMIND_NGINX_BUILD" in os.environ:  # the processes of a test can have another working directory
    os.environ["HIVEMIND_NGINX_BUILD"] = os.path.abspath(os.environ["HIVEMIND_NGINX_BUILD"])
# Rewriting assertions is slow, so the result is cached, outside the source folders.
sys.pycache_prefix = str(pathlib.Path(os.environ.get("HIVEMIND_PLAIN_BUILD") or BUILD) / "pycache")
sys.dont_write_bytecode = False
pytest.register_assert_rewrite(*(file.stem for folder in IMPORT_PATH for file in pathlib.Path(folder).glob("*.py")
                                 if file.stem != "conftest"))
pytest_plugins = ["isolation"]
if "HIVEMIND_COVERAGE" in os.environ:
    pytest_plugins.append("coverage_dump")


@functools.cache
def has_sanitizers():
    options = BUILD / "meson-info" / "intro-buildoptions.json"
    return options.exists() and any(option["name"] == "b_sanitize" and "address" in option["value"] for option in json.loads(options.read_text()))


def pytest_collection_modifyitems(config, items):
    """Deselects the tests with the marker `long`, unless the command line names the marker or the test."""
    if "long" in config.option.markexpr:
        return
    named = {argument.partition("::")[2] for argument in config.args}
    deselected = [item for item in items if item.get_closest_marker("long") and item.name not in named]
    config.hook.pytest_deselected(items=deselected)
    items[:] = [item for item in items if item not in deselected]


def can_use_sanitized_nginx(item):
    markers = {marker.name for marker in item.iter_markers()}
    return item.nodeid.startswith(NGINX_TEST_FOLDERS) and "plain" in markers and markers.isdisjoint({"plain_nginx", "timed", "machines"})


def pytest_itemcollected(item):
    if large := item.get_closest_marker("large"):
        item.add_marker(large.kwargs.get("tier", "full") if has_sanitizers() else "plain")
    if not item.get_closest_marker("plain") and not item.get_closest_marker("quick"):
        item.add_marker("sanitized")
    if can_use_sanitized_nginx(item):
        item.add_marker("sanitized_nginx")
    module = pathlib.Path(item.nodeid.partition("::")[0]).parent.parent
    if module.is_relative_to("modules") and not (BUILD / module).is_dir():
        item.add_marker(pytest.mark.skip(reason=f"{module} is not part of the build in {BUILD}"))
