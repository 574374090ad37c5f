"""Puts into a machine (machine.py) what `./build.sh install` would, for the prefix that the build has
at the moment, and Debian's packages that it needs."""

import pathlib
import re

import machine

LIBRARIES = ("libuv1", "libsodium23", "libyaml-0-2", "libjansson4", "liburcu8", "libmicrohttpd12", "libsqlite3-0",
             "libldns3")
MODULES = (*(f"modules/{name}.so" for name in ("auth", "control", "dc", "host", "log", "names", "autoscaler", "vip")),
           "dns_processor/dns.so", "modules/http/http.so", "modules/store/store.so")
SOURCE = pathlib.Path(__file__).resolve().parents[2]


def install(host, *packages):
    """With nginx among the packages its module is there, too."""
    build = machine.BUILD
    text = (build / "systemd" / "hivemind.service").read_text(encoding="utf-8")
    prefix = re.search("^ExecStart=(.*)/bin/hivemind ", text, re.M)[1]
    host.run(f"apt-get install -y {' '.join((*LIBRARIES, *packages))}", timeout=120)
    host.put(build / "core" / "cli" / "hivemind", f"{prefix}/bin/hivemind")
    for module in MODULES:
        host.put(build / module, f"{prefix}/lib/hivemind/modules/{pathlib.Path(module).name}")
    for script in "backup", "resolver", "role":
        host.put(SOURCE / "systemd" / f"{script}.sh", f"{prefix}/lib/hivemind/{script}")
    for unit in (build / "systemd").glob("hivemind*.*"):
        host.put(unit, f"{prefix}/lib/systemd/system/{unit.name}")
    host.put(SOURCE / "systemd" / "hivemind.sysusers.conf", "/usr/lib/sysusers.d/hivemind.conf")
    if "nginx" in packages:
        host.put(build / "ngx_hivemind" / "ngx_hivemind.so", "/usr/lib/nginx/modules/ngx_hivemind.so")
    host.run("mkdir -p /etc/hivemind; systemctl daemon-reload")
