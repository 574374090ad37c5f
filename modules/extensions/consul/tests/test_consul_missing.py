"""Nodes that cannot load the consul module report it, and grant no lock."""

import shutil
import subprocess

from api_client import Api
from api_node import ADMIN, TOKENS
from cluster import BUILD, ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, until


def hide_module(cluster):
    """Returns the setting that replaces the module with a file that cannot be loaded."""
    (cluster.dir / "consul.so").write_text("not a module")
    return f"modules: [{cluster.dir}/consul.so]\n"


def test_the_setting_requires_the_module():
    with Cluster() as cluster:
        ports = free_ports(2)
        node = cluster.add("n1", ports[0], "control, http", "control: {bootstrap: true}\n" + hide_module(cluster) +
                           f"http: {{listen: '127.0.0.1:{ports[1]}', consul: yes}}\n")
        result = hivemind("run", "--config", node.file)
        assert result.returncode != 0 and "cannot enable http.consul" in result.stderr, result


def test_check_config_reports_the_missing_module():
    with Cluster() as cluster:
        program, modules = cluster.dir / "bin" / "hivemind", cluster.dir / "lib" / "hivemind" / "modules"
        program.parent.mkdir()
        modules.mkdir(parents=True)
        shutil.copy(HIVEMIND, program)
        for name in "auth", "log", "control", "http", "dns":
            (modules / f"{name}.so").symlink_to(BUILD / "modules" / f"{name}.so")
        node = cluster.add("n1", free_ports(1)[0], "control, http", "")

        def check(settings):
            node.file.write_text(node.text + settings)
            return subprocess.run([program, "check-config", node.file], capture_output=True, text=True, check=False,
                                  env={**ENVIRONMENT, "HIVEMIND_MODULES": ""})

        done = check("http: {consul: no}\n")
        assert done.returncode == 0, done
        done, line = check("http: {consul: yes}\n"), node.text.count("\n") + 1
        assert done.returncode == 2 and f"{node.file}:{line}:" in done.stderr and "consul is not installed" in done.stderr, done

        # A module from a path in the configuration is found, but its code does not run.
        marker, module = cluster.dir / "loaded", cluster.dir / "consul.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-o", module, "-x", "c", "-"], check=True, text=True,
                       input=f'#include <fcntl.h>\n__attribute__((constructor)) static void mark(void) {{ creat("{marker}", 0600); }}\n')
        done = check(f"modules: [{module}]\nhttp: {{consul: yes}}\n")
        assert done.returncode == 0 and not marker.exists(), done

        # The other setting that refers to an installed module is a DNS plugin.
        node.text = node.text.replace("control, http", "control, dns")
        done = check("dns: {zones: [{name: corp.internal}], filters: [{plugin: {name: absent}}]}\n")
        assert done.returncode == 2 and "cannot load filter" in done.stderr, done


def test_sessions_require_the_module_on_the_leader():
    """A leader without the module would never expire a session."""
    with Cluster() as cluster:
        ports, tokens = free_ports(3), cluster.dir / "tokens"
        tokens.touch(0o600)
        tokens.write_text(TOKENS)
        cluster.add("c1", ports[0], "control", "control: {bootstrap: true}\n" + hide_module(cluster)).start()
        host = cluster.add("h1", ports[1], "host, http", f"join: [127.0.0.1:{ports[0]}]\n"
                           f"http: {{listen: '127.0.0.1:{ports[2]}', consul: yes, tokens: {tokens}}}\n").start()
        until("the host is ready", host.is_healthy)
        status, error = Api(ports[2], ADMIN).refusal("PUT", "/v1/session/create")
        assert status == 500 and "has not loaded module consul" in error, (status, error)
