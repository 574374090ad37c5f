"""A tree without DNS plugins builds and works, also in a cluster whose other servers have the plugins."""

import contextlib
import re
import subprocess
import sys

import pytest

from cluster import Cluster, free_ports, hivemind, until
from dnsquery import NOERROR, SERVFAIL, SOA, lookup
from paths import ROOT
from plugin_deletion import deleted, run, scratch_tree

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.exclusive]

PROGRAM = "build/bin/hivemind"
PLUGINS = {name: set(re.findall(r"\w+", requirements)) for name, requirements in
           re.findall(r"^  '([a-z]+)': \[(.*)\]", (ROOT / "modules/dns/meson.build").read_text(), re.M)}


@contextlib.contextmanager
def build_without(names, target):
    """Builds the scratch tree without these plugins. Yields the tree. The target `all` includes the tests, the
    benchmarks and the static program."""
    tree = scratch_tree()
    with contextlib.ExitStack() as stack:
        for name in names:
            stack.enter_context(deleted(tree, name, "modules/dns"))
        run(tree, "ninja", "-C", "build", target)
        yield tree


def with_dependents(name):
    names = {name}
    for other, requirements in PLUGINS.items():
        if requirements & names:
            names.add(other)
    return names


def check_settings_are_refused(tree, names):
    """Checks the example in the README of each plugin."""
    with Cluster() as cluster:
        for name in names:
            readme = (ROOT / "modules/dns" / name / "README.md").read_text()
            # The server knows a loadable filter only by its file, as it knows a custom filter.
            is_loadable = "is_loadable" in (ROOT / "modules/dns" / name / "meson.build").read_text()
            error = f"unknown key '{name}' in filters" if is_loadable else f"requires the plugin '{name}'"
            for example in re.findall(r"^```yaml\n(.*?)^```", readme, re.M | re.S):
                node = cluster.add(name, 9610, "dns", "join: [127.0.0.1]\n" + example)
                result = hivemind("check-config", node.file, program=tree / PROGRAM)
                assert result.returncode == 2 and error in result.stderr, result


def check_mixed_cluster(tree):
    """A complete server commits a signed and a secondary zone. The server of `tree` lists only their names."""
    with Cluster() as cluster:
        control_port, node_port, complete_port, minimal_port, primary_port = free_ports(5)
        cluster.add("complete", control_port, "control, dns", f"""control: {{bootstrap: true}}
dns:
  listen: ['127.0.0.1:{complete_port}']
  zones:
    - {{name: signed.test, dnssec: {{}}}}
    - {{name: secondary.test, sources: [{{secondary: {{from: ['127.0.0.1:{primary_port}']}}}}]}}
    - {{name: plain.test}}
""").start()

        def rcode(port, zone):
            return (lookup(("127.0.0.1", port), zone, SOA) or [None])[0]

        until("the zones are committed", lambda: rcode(complete_port, "plain.test") == NOERROR)
        minimal = cluster.add("minimal", node_port, "dns", f"""join: ['127.0.0.1:{control_port}']
dns:
  listen: ['127.0.0.1:{minimal_port}']
  zones: [{{name: signed.test}}, {{name: secondary.test}}, {{name: plain.test}}]
""")
        minimal.program = tree / PROGRAM
        minimal.start()
        until("the plain zone is served", lambda: rcode(minimal_port, "plain.test") == NOERROR)
        report = hivemind("doctor", "-c", minimal.file, "--format", "json").stdout
        for zone, plugin in ("signed.test", "dnssec"), ("secondary.test", "secondary"):
            assert rcode(minimal_port, zone) == SERVFAIL, zone
            assert f"does not contain the plugin '{plugin}'" in report, report
        refusal = hivemind("dns", "commit", "signed.test", "--socket", minimal.socket)
        assert refusal.returncode != 0 and "would disable DNSSEC" in refusal.stderr, refusal


@pytest.mark.parametrize("target", ["product", pytest.param("all", marks=pytest.mark.long)])
def test_the_product_works_without_any_plugin(target):
    with build_without(PLUGINS, target) as tree:
        check_settings_are_refused(tree, PLUGINS)
        check_mixed_cluster(tree)
        run(tree, sys.executable, "-m", "pytest", "tests/system/test_smoke.py")
        plan = hivemind("init", "--dry-run", "--name", "one", "--address", "127.0.0.1", "--roles", "control,dns",
                        program=tree / PROGRAM)
        assert plan.returncode == 0 and "rrl" not in plan.stdout, plan


@pytest.mark.long
def test_the_product_works_without_each_plugin():
    for name in PLUGINS:
        print("without", name, flush=True)
        with build_without(with_dependents(name), "all") as tree:
            check_settings_are_refused(tree, with_dependents(name))
            run(tree, sys.executable, "-m", "pytest", "tests/system/test_smoke.py")


def test_missing_requirement_is_reported():
    tree = scratch_tree()
    with deleted(tree, "tsig", "modules/dns"):
        result = subprocess.run(["ninja", "-C", "build", "build.ninja"], cwd=tree, capture_output=True, text=True, check=False)
    assert result.returncode != 0 and 'requires plugin "tsig"' in result.stdout, result.stdout[-1000:]
