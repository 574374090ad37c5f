"""A scratch copy of the source tree, from which tests delete plugins. The tests of one process share the copy."""

import atexit
import contextlib
import functools
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

from cluster import BUILD, Cluster, free_ports, hivemind, until
from paths import ROOT, find_modules


def run(tree, *command):
    """Runs a command in the scratch tree, against the build of that tree. The command must succeed."""
    result = subprocess.run(command, cwd=tree, env={**os.environ, "HIVEMIND_BUILD": str(tree / "build")},
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    assert result.returncode == 0, f"{' '.join(command)} failed:\n{result.stdout[-4000:]}"


@functools.cache
def scratch_tree():
    """Returns the path of the copy, whose build directory is configured. The copy is removed at exit."""
    tree = pathlib.Path(tempfile.mkdtemp(prefix="hm-deletion-")) / "tree"
    atexit.register(shutil.rmtree, tree.parent)

    def ignore(folder, names):
        return [name for name in names if folder == str(ROOT) and name.startswith((".", "build")) and name != "build.sh"]

    shutil.copytree(ROOT, tree, symlinks=True, ignore=ignore)
    options = {option["name"]: option["value"] for option in json.loads((BUILD / "meson-info/intro-buildoptions.json").read_text())}
    run(tree, "meson", "setup", "build", "-Doptimization=0", "-Ddebug=false", f"-Dnginx_src={options['nginx_src']}",
        f"-Dwerror={str(options['werror']).lower()}")
    return tree


@contextlib.contextmanager
def deleted(tree, name, parent="modules"):
    """Removes a plugin for the duration of a `with` block. Yields the place to which its folder was moved."""
    listing = tree / parent / "meson.build"
    original = listing.read_text()
    shortened, count = re.subn(rf"^  '{name}': \[.*\n", "", original, flags=re.M)
    assert count == 1, f"{parent}/meson.build has {count} lines for {name}"
    home = find_modules(tree)[name] if parent == "modules" else tree / parent / name
    folder = home.rename(tree.parent / name)
    listing.write_text(shortened)
    try:
        yield folder
    finally:
        folder.rename(home)
        listing.write_text(original)


def check_commands(name):
    """Runs in the scratch tree, against its build."""
    assert not (BUILD / "modules" / f"{name}.so").exists()
    assert not (BUILD / "modules" / f"{name}.control.so").exists()
    plan = hivemind("init", "--dry-run", "--name", "one", "--address", "127.0.0.1", "--roles", "control,dns,host,http")
    assert plan.returncode == 0 and "hivemind.yaml" in plan.stdout, plan
    with Cluster() as cluster:
        port, dns, http, other = free_ports(4)
        node = cluster.add("one", port, "control, dns, host, http",
                           f"control: {{bootstrap: true}}\nhttp: {{listen: '127.0.0.1:{http}'}}\n"
                           f"dns: {{listen: ['127.0.0.1:{dns}'], zones: [{{name: test.internal}}]}}\n").start()
        until("status reports a healthy node", node.is_healthy)
        # The findings depend on this machine, but doctor must complete its checks.
        report = hivemind("doctor", "-c", node.file, "--format", "json")
        assert report.returncode >= 0 and "findings" in json.loads(report.stdout), report
        if name == "consul":  # enabled by a setting of the http role, which loads the module when the node starts
            refusal = hivemind("run", "-c", cluster.add("other", other, "control, http", "http: {consul: yes}\n").file)
            assert refusal.returncode > 0 and "module consul is not installed" in refusal.stderr, refusal
        else:
            configuration = cluster.add("other", other, f"control, {name}").file
            for command in ("check-config",), ("run", "-c"):
                refusal = hivemind(*command, configuration)
                assert refusal.returncode == 2 and f"unknown role '{name}': valid values are" in refusal.stderr, refusal
