"""Compiles the plugins that tests load."""

import json
import os
import pathlib
import re
import shutil
import subprocess

from cluster import BUILD
from paths import ROOT

# The compiler options for a directory that install_headers has filled.
FLAGS = ["-std=gnu23", "-D_GNU_SOURCE", "-Werror=implicit-function-declaration", "-Iinclude", "-I."]


def read_introspection(subject):
    return json.loads((BUILD / "meson-info" / f"intro-{subject}.json").read_text())


def install_headers(stage):
    """Copies the headers that `meson install` installs to stage/include/hivemind."""
    (stage / "include/hivemind").mkdir(parents=True)
    for source, destination in read_introspection("installed").items():
        if re.search(r"/include/hivemind/[^/]+$", destination):
            shutil.copy(source, stage / "include/hivemind")


def find_private_symbols(stage, library):
    """Returns the undefined hm_ symbols of a shared object that no header in `stage` declares."""
    includes = "".join(f"#include <hivemind/{header.name}>\n" for header in sorted(stage.glob("include/hivemind/*.h")))
    code = subprocess.check_output(["cc", *FLAGS, "-E", "-P", "-"], input=includes, cwd=stage, text=True)
    undefined = subprocess.check_output(["nm", "--dynamic", "--undefined-only", library], text=True)
    return sorted(set(re.findall(r"\bhm_\w+", undefined)) - set(re.findall(r"\bhm_\w+", code)))


def install(directory):
    """Installs the plugin headers in `directory`, and returns the compiler command that uses them."""
    subprocess.run(["meson", "install", "-C", BUILD, "--no-rebuild", "--tags", "devel", "--destdir",
                    directory], check=True, capture_output=True)
    pc = next(directory.rglob("hivemind.pc"))
    env = {**os.environ, "PKG_CONFIG_PATH": str(pc.parent), "PKG_CONFIG_SYSROOT_DIR": str(directory)}
    flags = subprocess.run(["pkg-config", "--cflags", "hivemind"], env=env, check=True,
                           capture_output=True, text=True).stdout.split()
    return ["cc", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", *flags]


def build_intruder(cluster, source, *options, name=None):
    """Builds a module of tests/system in the cluster's directory, and returns its path."""
    module = cluster.dir / f"{name or source}.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-D_GNU_SOURCE", f"-I{ROOT}", f"-I{ROOT}/core/include", f"-I{BUILD}/core/include", *options,
                    ROOT / "tests" / "system" / f"{source}.c", "-o", module], check=True)
    return module


def build_forger(cluster):
    build_intruder(cluster, "role_forger", name="forger")


def build_guard(directory, *flags):
    """Returns the module directory."""
    modules = directory / "modules"
    modules.mkdir(parents=True)
    subprocess.run([*install(directory / "stage"), "-Wno-missing-field-initializers", *flags,
                    pathlib.Path(__file__).with_name("role_guard.c"), "-o", modules / "guard.so"], check=True)
    return modules
