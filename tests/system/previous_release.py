"""Builds the previous release from the git history, for the tests of the compatibility promise. The build is in a
folder of the build directory, and is made only once. Run this file to make the build before the tests need it."""

import fcntl
import json
import os
import shutil
import subprocess

from cluster import BUILD
from paths import ROOT
from requirements import require, skip

VERSION = "1.1.0"
COMMIT = "56aadb64011a67e00515b682d14da02d78df3c2b"
FEATURE_LEVEL = 8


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


def compile_sources(tree):
    """Optimization would double the compile time, and changes no format or protocol."""
    setup = ["meson", "setup", "build", "-Dtests=false", "-Dbuildtype=plain", f"-Dnginx_src={read_build_option('nginx_src')}"]
    for command in setup, ["ninja", "-C", "build", "demo"]:
        result = subprocess.run(command, cwd=tree, env={"CC": "gcc", **os.environ}, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True, check=False)
        assert result.returncode == 0, f"cannot build release {VERSION}:\n{result.stdout[-4000:]}"


def build():
    """Returns the build directory of the previous release. Skips the calling test if the git history lacks the release."""
    tree = BUILD / f"release-{VERSION}"
    with (BUILD / f"release-{VERSION}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (tree / "complete").exists():
            unpack_sources(tree)
            compile_sources(tree)
            (tree / "complete").touch()
    return tree / "build"


if __name__ == "__main__":
    print(build())
