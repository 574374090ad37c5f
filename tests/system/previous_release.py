"""Builds the previous release from the git history, for the tests of the compatibility promise. The build is in a
folder of the build directory, and is made only once. Run this file to make the build before the tests need it. To use an
existing build of that release instead, set HIVEMIND_PREVIOUS_BUILD to its directory, which must be inside its source tree."""

import contextlib
import fcntl
import json
import os
import pathlib
import shutil
import subprocess

from cluster import BUILD
from paths import ROOT
from requirements import require, skip

VERSION = "3.0.0"
COMMIT = "c67a2ac18c73832d71fef8be01bc5ca5ca31557b"
FEATURE_LEVEL = 13


def read_build_option(name):
    options = json.loads((BUILD / "meson-info" / "intro-buildoptions.json").read_text())
    return next(option["value"] for option in options if option["name"] == name)


def unpack_sources(tree):
    require("git")
    archive = subprocess.run(["git", "-C", ROOT, "archive", COMMIT], capture_output=True, check=False)
    if archive.returncode != 0:
        reason = archive.stderr.decode().partition("\n")[0]
        skip(f"cannot read release {VERSION} from the git history ({reason}); use a complete clone, or run `git fetch --unshallow`")
    shutil.rmtree(tree, ignore_errors=True)
    tree.mkdir()
    subprocess.run(["tar", "-x", "-C", tree], input=archive.stdout, check=True)


def run_build_command(tree, *command, **variables):
    result = subprocess.run(command, cwd=tree, env={"CC": "gcc", **os.environ, **variables}, stdin=subprocess.DEVNULL,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    assert result.returncode == 0, f"cannot build release {VERSION}:\n{result.stdout[-4000:]}"


@contextlib.contextmanager
def lock_tree(is_optimized=False):
    name = f"release-{VERSION}-optimized" if is_optimized else f"release-{VERSION}"
    with (BUILD / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield (BUILD / name).resolve()


def build(is_optimized=False):
    """Returns the build directory of the previous release. Skips the calling test if the git history lacks the release.
    A benchmark needs `is_optimized`."""
    existing = os.environ.get("HIVEMIND_PREVIOUS_BUILD")
    return pathlib.Path(existing).resolve() if existing else build_from_history(is_optimized)


def build_from_history(is_optimized=False):
    with lock_tree(is_optimized) as tree:
        if not (tree / "complete").exists():
            unpack_sources(tree)
            # Optimization would double the compile time, and changes no format or protocol.
            run_build_command(tree, "meson", "setup", "build", "-Dtests=false", f"-Dbuildtype={'debugoptimized' if is_optimized else 'plain'}",
                              f"-Dnginx_src={read_build_option('nginx_src')}")
            run_build_command(tree, "ninja", "-C", "build", "product")
            (tree / "complete").touch()
    return tree / "build"


def build_packages():
    """Returns a directory with the Debian packages of the previous release, which are made by that release's own rules."""
    directory = build_from_history()  # the rules reconfigure the build
    packages, incomplete = directory / "deb", directory / "deb.new"
    with lock_tree() as tree:
        if not packages.exists():
            incomplete.mkdir(exist_ok=True)
            run_build_command(tree, "meson", "configure", "build", "-Dprefix=/usr", f"-Dlibdir={read_build_option('libdir')}")
            run_build_command(tree, "ninja", "-C", "build", "product")
            for target in "clean", "binary":
                run_build_command(tree, "debian/rules", target, HIVEMIND_BUILD=str(directory), HIVEMIND_DEBS=str(incomplete),
                                  DEB_BUILD_OPTIONS="noautodbgsym")
            incomplete.rename(packages)
    return packages


if __name__ == "__main__":
    print(build())
