"""nginx's own build system builds the modules from ngx_hivemind/config, and the nginx under test runs them."""

import json
import os
import pathlib
import re
import subprocess
import tempfile

import pytest

from cluster import BUILD, Cluster, free_ports, until
from nginx_program import load_stream_directive, nginx_command, nginx_version
from paths import ROOT
from site_proxy import Proxy, start_application

pytestmark = [pytest.mark.plain, pytest.mark.plain_nginx, pytest.mark.needs("nginx_module")]

ADDON = ROOT / "ngx_hivemind"


def find_nginx_source():
    """Returns the source tree for which meson has built the modules."""
    options = json.loads((BUILD / "meson-info/intro-buildoptions.json").read_text())
    return pathlib.Path(next(option["value"] for option in options if option["name"] == "nginx_src") or "/usr/share/nginx/src")


def configure(tree, *options, build=BUILD):
    if load_stream_directive() is None:
        pytest.skip("nginx's stream module is not installed")
    source = find_nginx_source()
    tree.mkdir()
    for name in "auto", "src":
        (tree / name).symlink_to(source / name)
    (tree / "configure").symlink_to(next(path for path in (source / "configure", source / "auto/configure") if path.exists()))
    return subprocess.run(["./configure", "--with-compat", f"--add-dynamic-module={ADDON}", *options], cwd=tree,
                          env={**os.environ, "HIVEMIND_BUILD": str(build)}, capture_output=True, text=True, check=False)


def read_build_variable(name):
    """Returns the words of a variable that meson has written for ngx_hivemind/config."""
    return re.search(rf"^hivemind_{name}='(.*)'$", (BUILD / "ngx_hivemind/config.vars").read_text(), re.M)[1].split()


def check_compiler_commands(output):
    """Each file of the adapter has the hardening flags and an object file of its own, and no other file has these flags."""
    commands = [line.split() for line in output.replace("\\\n", " ").splitlines() if " -c " in line]
    hardening = set(read_build_variable("hardening_flags"))
    hardened = {words[-1]: words[-2] for words in commands if hardening <= set(words)}
    sources = {str(ADDON / name) for name in read_build_variable("http_sources") + read_build_variable("stream_sources")}
    assert hardened.keys() == sources
    assert len(set(hardened.values())) == len(sources)


@pytest.mark.full
@pytest.mark.no_coverage
@pytest.mark.slow
def test_modules_serve_a_site():
    with Cluster() as cluster:
        tree = cluster.dir / "nginx-source"
        configured = configure(tree, "--with-stream")
        assert configured.returncode == 0, configured.stderr
        made = subprocess.run(["make", "-j2", "modules"], cwd=tree, capture_output=True, text=True, check=False)
        warnings = [line for line in made.stderr.splitlines() if "warning" in line]
        if nginx_version() < (1, 19, 5):  # writes the rule for a source file of both modules twice
            warnings = [line for line in warnings if "recipe for target" not in line]
        assert made.returncode == 0 and not warnings, made.stderr
        check_compiler_commands(made.stdout)
        http, stream = sorted((tree / "objs").glob("*.so"))
        assert (http.name, stream.name) == ("ngx_hivemind.so", "ngx_stream_hivemind.so")
        assert b"SSL_CTX_set_cert_cb" in http.read_bytes(), "TLS support does not depend on --with-http_ssl_module"

        port, = free_ports(1)
        node = cluster.add("c1", port, "control, host", "control: {bootstrap: true}\n").start()
        until("the control node is ready", node.is_healthy)
        with Proxy(cluster, "proxy", port, http) as proxy:
            node.cli("announce", "shop", start_application("shop"), "--vhost", "shop.example")
            until("nginx proxies to the backend", lambda: proxy.get("shop.example") == "200 shop")
            config = proxy.dir / "with-stream"
            config.write_text((proxy.dir / "conf").read_text().replace(
                f"load_module {http};", f"{load_stream_directive()} load_module {http}; load_module {stream};") +
                f"stream {{ upstream db {{ hivemind service=db; }} server {{ listen unix:{proxy.dir}/db; proxy_pass db; }} }}")
            subprocess.run(nginx_command("stderr", "-t", "-c", config), check=True)


def test_configure_reports_a_missing_build():
    with tempfile.TemporaryDirectory() as directory:
        configured = configure(pathlib.Path(directory, "nginx-source"), build=directory)
        assert configured.returncode == 1 and "build.sh first" in configured.stderr, configured.stderr
