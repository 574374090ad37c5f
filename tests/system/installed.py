"""Copies the files of `./build.sh install` into a test machine (machine.py), under the build's current prefix,
together with the Debian packages that they need."""

import re

import machine
from paths import ROOT

LIBRARIES = ("libuv1", "libsodium23", "libyaml-0-2", "libjansson4", "liburcu8", "libmicrohttpd12", "libsqlite3-0",
             "libldns3")


def install(host, *packages):
    """With nginx among the packages its module is there, too."""
    build = machine.BUILD
    text = (build / "systemd" / "hivemind.service").read_text(encoding="utf-8")
    prefix = re.search("^ExecStart=(.*)/bin/hivemind ", text, re.M)[1]
    host.run(f"apt-get install -y {' '.join((*LIBRARIES, *packages))}", timeout=120)
    host.put((build / "bin" / "hivemind").resolve(), f"{prefix}/bin/hivemind")
    for module in (build / "modules").glob("*.so"):
        host.put(module.resolve(), f"{prefix}/lib/hivemind/modules/{module.name}")
    for script in "backup", "resolver", "role":
        host.put(ROOT / "modules/commands/setup" / f"{script}.sh", f"{prefix}/lib/hivemind/{script}")
    for unit in *(build / "systemd").glob("hivemind*.*"), *(build / "modules").glob("*/*/hivemind*.service"):
        host.put(unit, f"{prefix}/lib/systemd/system/{unit.name}")
    host.put(ROOT / "systemd" / "hivemind.sysusers.conf", "/usr/lib/sysusers.d/hivemind.conf")
    if "nginx" in packages:
        host.put(build / "ngx_hivemind" / "ngx_hivemind.so", "/usr/lib/nginx/modules/ngx_hivemind.so")
    host.run("mkdir -p /etc/hivemind; systemctl daemon-reload")
