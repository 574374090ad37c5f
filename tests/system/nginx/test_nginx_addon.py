"""nginx's own build system builds the modules from ngx_hivemind/config, and the installed nginx runs them."""

import os
import pathlib
import subprocess
import tempfile

import pytest

from cluster import BUILD, Cluster, free_ports, until
from paths import ROOT
from test_sites import Proxy, start_application

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module")]

ADDON = ROOT / "ngx_hivemind"
NGINX_SOURCE = pathlib.Path("/usr/share/nginx/src")
NGINX_STREAM = pathlib.Path("/usr/lib/nginx/modules/ngx_stream_module.so")


def configure(tree, *options, build=BUILD):
    if not NGINX_SOURCE.is_dir() or not NGINX_STREAM.exists():
        pytest.skip("nginx-dev or libnginx-mod-stream is not installed")
    tree.mkdir()
    for name in "auto", "src", "configure":
        (tree / name).symlink_to(NGINX_SOURCE / name)
    return subprocess.run(["./configure", "--with-compat", f"--add-dynamic-module={ADDON}", *options], cwd=tree,
                          env={**os.environ, "HIVEMIND_BUILD": str(build)}, capture_output=True, text=True, check=False)


def test_modules_serve_a_site():
    with Cluster() as cluster:
        tree = cluster.dir / "nginx-source"
        configured = configure(tree, "--with-stream")
        assert configured.returncode == 0, configured.stderr
        made = subprocess.run(["make", "-j2", "modules"], cwd=tree, capture_output=True, text=True, check=False)
        assert made.returncode == 0 and "warning" not in made.stderr, made.stderr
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
                f"load_module {http};", f"load_module {NGINX_STREAM}; load_module {http}; load_module {stream};") +
                f"stream {{ upstream db {{ hivemind service=db; }} server {{ listen unix:{proxy.dir}/db; proxy_pass db; }} }}")
            subprocess.run(["/usr/sbin/nginx", "-t", "-e", "stderr", "-c", config], check=True)


def test_missing_build():
    with tempfile.TemporaryDirectory() as directory:
        configured = configure(pathlib.Path(directory, "nginx-source"), build=directory)
        assert configured.returncode == 1 and "build.sh first" in configured.stderr, configured.stderr
